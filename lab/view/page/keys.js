// The keys of the panels. They work wherever the focus is, except in a field for text and in the explorer.

import { isExploring } from "./links.js";

/** @type {((key: string) => boolean)[]} */
const handlers = [];

/** Adds a handler, which returns whether it has taken the key. Later ones are asked first. @param {(key: string) => boolean} handler */
export function onKey(handler) {
  handlers.unshift(handler);
}

/** Whether an element needs a key itself. Enter presses buttons and opens lists, so these need no space. @param {KeyboardEvent} event */
export function isNeeded({ target, key }) {
  if (target instanceof HTMLSelectElement) return ![" ", "ArrowLeft", "ArrowRight"].includes(key);
  if (!(target instanceof HTMLInputElement) || target.type === "range") return false;
  return target.type !== "checkbox" || key === " ";
}

document.addEventListener("keydown", (event) => {
  if (event.altKey || event.ctrlKey || event.metaKey || isNeeded(event) || isExploring()) return;
  if (handlers.some((handler) => handler(event.key))) event.preventDefault();
});
// Firefox presses a button when the space bar is released.
document.addEventListener("keyup", (event) => {
  if (event.key === " " && !isNeeded(event) && !isExploring()) event.preventDefault();
});

// Makes elements. Text only ever becomes text nodes, so that no name is read as markup.

/** @typedef {Node | string | false | undefined} Child */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: MouseEvent) => void)>} Attributes */

const CONTROLS = /[^\P{Cc}\n\t]|[\p{Bidi_Control}\u2028\u2029\ufffe\uffff]/gu;

/** Shows control characters as escapes, so that no name can reverse the text around it. @param {string} text */
export const visible = (text) =>
  text.replace(CONTROLS, (letter) =>
    letter === "\r" ? "\\r" : `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

/** @template {Element} E @param {E} element @param {Attributes} attributes @param {Child[]} children */
function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name, /** @type {EventListener} */ (value));
    else if (value !== undefined && value !== false) element.setAttribute(name, String(value));
  }
  const present = children.filter((child) => child !== false && child !== undefined);
  element.append(...present.map((child) => (typeof child === "string" ? visible(child) : child)));
  return element;
}

/** An HTML element. Functions listen to the event of their name. @param {string} tag @param {Attributes} attributes @param {Child[]} children */
export const html = (tag, attributes = {}, ...children) => build(document.createElement(tag), attributes, children);

/** @param {string} tag @param {Attributes} attributes @param {Child[]} children */
export const svg = (tag, attributes = {}, ...children) =>
  build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/** A text in a picture. @param {Point} place @param {string} classes @param {Child[]} children */
export const text = ([x, y], classes, ...children) => svg("text", { x, y, class: classes }, ...children);

/** @param {string} id */
export const part = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** An input or a select. @param {string} id */
export const field = (id) => /** @type {HTMLInputElement} */ (part(id));

/** @type {Map<string, string>} */
const shown = new Map();

/**
 * Replaces a part's children if `key` has changed. The focus goes to the new child with the same `data-key`.
 * @param {string} id @param {unknown} key @param {() => Child[]} children
 */
export function fill(id, key, children) {
  const text = JSON.stringify(key, (_, value) => (value instanceof Element ? value.outerHTML : value));
  if (shown.get(id) === text) return false;
  shown.set(id, text);
  const parent = part(id);
  const focused = parent.contains(document.activeElement) && document.activeElement?.getAttribute("data-key");
  parent.replaceChildren();
  build(parent, {}, children());
  /** @type {HTMLElement | null} */
  const next = focused ? parent.querySelector(`[data-key="${CSS.escape(focused)}"]`) : null;
  next?.focus({ preventScroll: true });
  return true;
}

/**
 * Gives an element the children of another. Those with the same tag and `data-key`, or else class, change in place,
 * so that the focus, the selection, the scroll position and open details stay. Listeners are not carried over.
 * @param {Element} parent @param {Element} wanted
 */
export function patch(parent, wanted) {
  const keyOf = (/** @type {Node} */ node) =>
    node instanceof Element ? `${node.tagName} ${node.getAttribute("data-key") ?? node.className}` : "";
  const unused = [...parent.childNodes];
  const children = [...wanted.childNodes].map((child) => {
    const index = unused.findIndex((it) => keyOf(it) === keyOf(child));
    if (index < 0) return child;
    const [old] = unused.splice(index, 1);
    if (old.isEqualNode(child)) return old;
    if (old instanceof Element && child instanceof Element) {
      const gone = old.getAttributeNames().filter((name) => name !== "open" && !child.hasAttribute(name));
      for (const name of gone) old.removeAttribute(name);
      for (const { name, value } of child.attributes) old.setAttribute(name, value);
      patch(old, child);
    } else old.nodeValue = child.nodeValue;
    return old;
  });
  for (const child of unused) child.remove();
  for (const [index, child] of children.entries()) {
    if (parent.childNodes[index] !== child) parent.insertBefore(child, parent.childNodes[index] ?? null);
  }
}

/** @param {string} id @param {string} text */
export const say = (id, text) => fill(id, text, () => [text]);

/** @typedef {[string, string | Child[] | false | undefined]} Term */

/** Fills a list of terms, without those that have no value. @param {string} id @param {Term[]} rows */
export function terms(id, rows) {
  const pair = (/** @type {Term} */ [term, value]) =>
    value ? [html("dt", {}, term), html("dd", {}, ...[value].flat())] : [];
  fill(id, rows, () => rows.flatMap(pair));
}

/** Fills a select with values and their labels. @param {string} id @param {[string | number, string][]} choices */
export function options(id, choices) {
  fill(id, choices, () => choices.map(([value, label]) => html("option", { value }, label)));
}

/** Handles a form, whose controls rest meanwhile. @param {string} id @param {() => Promise<unknown> | undefined} handle */
export function onSubmit(id, handle) {
  part(id).addEventListener("submit", async (event) => {
    event.preventDefault();
    if (part(id).ariaBusy) return;
    part(id).ariaBusy = "true";
    await handle();
    part(id).ariaBusy = null;
  });
}

/** @param {string} name @param {string} type @param {string} text */
export function download(name, type, text) {
  const href = URL.createObjectURL(new Blob([text], { type }));
  html("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

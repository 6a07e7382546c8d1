// Reads the slides of a lecture.

import assert from "node:assert/strict";
import { sees } from "./harness.js";

export const PROJECTOR = { viewport: { width: 1280, height: 720 }, reducedMotion: "reduce" };

/** What is wrong with a slide: what does not fit the screen, and type that is too small. */
export function flaws() {
  const found = [];
  const { scrollWidth, scrollHeight } = document.documentElement;
  if (scrollWidth > innerWidth || scrollHeight > innerHeight) found.push("the page scrolls");
  const sentence = document.getElementById("sentence");
  if (sentence.scrollHeight > sentence.clientHeight) found.push("the sentence is cut off");
  if (Number.parseFloat(getComputedStyle(sentence).fontSize) < 26) found.push("the sentence is small");
  const summary = document.querySelector(".summary");
  if (summary && summary.scrollHeight > summary.clientHeight) found.push("the summary is cut off");
  for (const text of document.querySelectorAll("#slide text")) {
    const { left, right, top, bottom } = text.getBoundingClientRect();
    if (left < 0 || top < 0 || right > innerWidth || bottom > innerHeight) found.push(`outside: ${text.textContent}`);
    const size = Number.parseFloat(getComputedStyle(text).fontSize) * text.getScreenCTM().a;
    if (size < 18) found.push(`small: ${text.textContent}`);
  }
  return found;
}

/** The smallest type of a lecture, in pixels. */
export function smallestType() {
  const all = [...document.querySelectorAll("#lecture :is(text, p, li, h2, h3, code, button, span)")];
  const sizeOf = (it) => Number.parseFloat(getComputedStyle(it).fontSize) * (it.getScreenCTM?.().a ?? 1);
  return Math.min(...all.filter((it) => it.getClientRects().length > 0).map(sizeOf));
}

/** Each part of the picture as `its classes: its words`. */
export function parts() {
  const words = (part) => [...part.querySelectorAll("title, text")].map((it) => it.textContent).join(" ");
  return [...document.querySelectorAll("#slide :is(g, text, path)")].map((part) =>
    `${part.classList.value.replace("meant", "").trim()}: ${words(part) || part.textContent}`.replace(/\s+/g, " "),
  );
}

/** Goes through a lecture with the space bar. Returns the sentence and the picture's text and parts of each step. */
export async function walk(page) {
  const slides = [];
  await sees(page, "#step", /of \d+, at/);
  for (let step = 1; ; step++) {
    await sees(page, "#step", `Step ${step} of`);
    const [sentence, picture, counter] = await Promise.all(
      ["#sentence", "#slide", "#step"].map((it) => page.textContent(it)),
    );
    assert.deepEqual(await page.evaluate(flaws), [], sentence);
    slides.push({ sentence, picture, parts: await page.evaluate(parts) });
    if (counter.includes(`of ${step},`)) return slides;
    await page.keyboard.press("Space");
  }
}

/** Asserts that these sentences come in this order, and returns the picture of the last. */
export function tells(slides, ...sentences) {
  let index = -1;
  for (const pattern of sentences) {
    index = slides.findIndex(({ sentence }, other) => other > index && pattern.test(sentence));
    assert.ok(index >= 0, `${pattern} in ${slides.map((slide) => slide.sentence).join("\n")}`);
  }
  return slides[index].picture;
}

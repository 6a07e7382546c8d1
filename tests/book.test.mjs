// Checks the links, the search and the tour of the built book in the folder BOOK.
// `scripts/test-long book` builds the book and runs this file.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join, posix } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { createContext, runInContext } from "node:vm";
import { Bench } from "../lab/view/tests/harness.js";
import { PROJECTOR, walk } from "../lab/view/tests/slides.js";

const { BOOK } = process.env;
assert.ok(BOOK, "set BOOK to the folder that scripts/book wrote");

const CONSENSUS = ["concepts/engines.html", "concepts/ordering.html"];
/** What people search for, and the pages that explain it. */
const SEARCHES = {
  Avalanche: CONSENSUS,
  BFT: CONSENSUS,
  Byzantine: CONSENSUS,
  DHT: ["concepts/overlays.html"],
  devnet: ["how-to/run-a-devnet.html"],
  Ethereum: ["concepts/gasper.html"],
  finality: CONSENSUS,
  "light client": ["how-to/run-a-devnet.html"],
  liveness: CONSENSUS,
  TPS: ["results.html"],
  UTXO: ["how-to/send-transactions.html"],
};

const files = readdirSync(BOOK, { recursive: true });
const read = (file) => readFileSync(join(BOOK, file), "utf8");

test("every link leads to a file of the book, and to an anchor in it", () => {
  // The page for unknown addresses links to the root of a server. The lessons have their own test.
  const skipped = ["404.html", "lessons.html"];
  const pages = files.filter((file) => file.endsWith(".html") && !skipped.includes(file));
  const anchors = new Map(pages.map((page) => [page, attributes(page, "id")]));
  const broken = [];
  let checked = 0;
  for (const page of pages) {
    for (const link of attributes(page, "href|src")) {
      const isExternal = /^[a-z]+:/.test(link);
      if (isExternal) continue;
      const [path, anchor] = link.split("#").map(decodeURIComponent);
      const target = path ? posix.join(posix.dirname(page), path) : page;
      const hasAnchor = !anchor || anchors.get(target)?.includes(anchor);
      if (!files.includes(target) || !hasAnchor) broken.push(`${page}: ${link}`);
      checked += 1;
    }
  }
  assert.deepEqual(broken, []);
  assert.ok(checked > 500, `found only ${checked} links`);
});

test("the tour links to lessons that play without a server", async (t) => {
  const link = attributes("tour.html", "href").find((it) => it.endsWith("lessons.html"));
  assert.ok(link, "the tour has no link to its lessons");
  const bench = new Bench();
  t.after(() => bench.close());
  const page = await bench.open(pathToFileURL(join(BOOK, link)).href, PROJECTOR);
  assert.equal(await page.textContent("#refusal"), "");
  const slides = await walk(page);
  assert.ok(slides.length > 3, `the first lesson has only ${slides.length} steps`);
  assert.match(slides.at(-1).picture, /synod /, "a lesson ends with a command to try");
  await page.keyboard.press("Escape");
  await page.waitForSelector("#nodes > *");
  assert.equal(await page.locator('a[href^="v1/"]:visible').count(), 0, "a link needs a server");
});

const search = loadSearch();
for (const [words, pages] of Object.entries(SEARCHES)) {
  test(`a search for "${words}" leads to ${pages.join(" or ")} first`, () => {
    const results = search(words);
    const firstPage = results[0]?.split("#")[0];
    assert.ok(pages.includes(firstPage), `the first results are: ${results.slice(0, 5).join(", ")}`);
  });
}

/** Returns the values of these attributes in a page. mdBook escapes the `<` of all text. */
function attributes(page, names) {
  const tags = read(page).match(/<[a-z][^>]*>/g);
  const attribute = new RegExp(`\\s(?:${names})="([^"]*)"`, "g");
  return tags.flatMap((tag) => [...tag.matchAll(attribute)].map((match) => match[1]));
}

/** Runs the book's search library on its index, with the two calls that its searcher.js makes. */
function loadSearch() {
  const page = createContext();
  runInContext("var window = globalThis; window.search = {};", page);
  for (const name of ["elasticlunr", "searchindex"]) {
    runInContext(read(files.find((file) => file.startsWith(name))), page);
  }
  const { index, search_options, doc_urls } = page.search;
  const loaded = page.elasticlunr.Index.load(index);
  return (words) => loaded.search(words, search_options).map((result) => doc_urls[result.ref]);
}

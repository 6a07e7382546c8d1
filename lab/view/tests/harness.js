// What the page's tests share: the program, its servers, and a browser.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { chromium } from "playwright-core";

const { SYNOD = "synod", CHROMIUM } = process.env;
/** Without a display, the program opens no browser of its own. */
const ENV = { ...process.env, DISPLAY: undefined, WAYLAND_DISPLAY: undefined, SYNOD_PASSPHRASE: "for tests" };
const TIME_LIMIT_MS = 120_000;

/** A name that would run a script or add an element if it were read as markup. */
export const MARKUP = `</script><img src=x onerror=alert(1)>&"'`;

/** A folder with a browser. `close` ends all that was started in it. */
export class Bench {
  folder = mkdtempSync(join(tmpdir(), "synod-page-"));
  #servers = [];
  #browser = chromium.launch({ executablePath: CHROMIUM });
  /** Errors in pages, and requests to other places than the page's own. */
  problems = [];

  /** Runs a command to its end, and returns its JSON. */
  async synod(...args) {
    const { stdout } = await promisify(execFile)(SYNOD, ["--json", ...args], { cwd: this.folder, env: ENV });
    return JSON.parse(stdout.slice(Math.max(0, stdout.lastIndexOf("\n{"))));
  }

  /** Starts a command that serves the page. */
  async serve(...args) {
    const child = spawn(SYNOD, args, { cwd: this.folder, stdio: ["ignore", "pipe", "inherit"], env: ENV });
    const ended = once(child, "exit");
    const stop = () => {
      child.kill("SIGINT");
      return ended;
    };
    this.#servers.push(stop);
    for await (const line of createInterface(child.stdout)) {
      const [url] = /(?<=page is at |live at )http:\S+/.exec(line) ?? [];
      if (!url) continue;
      setImmediate(() => child.stdout.resume());
      return { url, stop, ended, pid: child.pid };
    }
    assert.fail(`synod ${args.join(" ")} has served no page`);
  }

  /** Opens a recording at its end, and waits for its story. */
  async openAtEnd(url, options) {
    const page = await this.open(`${url}#time=1e12`, options);
    await page.locator("#story button").first().waitFor();
    return page;
  }

  read(name) {
    return readFileSync(join(this.folder, name), "utf8");
  }

  /** Writes a file, and returns its name. */
  write(name, text) {
    writeFileSync(join(this.folder, name), text);
    return name;
  }

  /** Runs a command that takes `--record`, and returns the address of the exported page. */
  async exported(name, ...args) {
    await this.synod(...args, "--record", `${name}.jsonl`);
    await this.synod("view", `${name}.jsonl`, "--export", `${name}.html`);
    return pathToFileURL(join(this.folder, `${name}.html`)).href;
  }

  async open(url, options = {}) {
    const page = await (await this.#browser).newPage({ viewport: { width: 1440, height: 900 }, ...options });
    page.setDefaultTimeout(TIME_LIMIT_MS);
    page.on("pageerror", (error) => this.problems.push(error.stack));
    page.on("dialog", (dialog) => this.problems.push(`a script has run: ${dialog.message()}`));
    page.on("console", (line) => /Content Security|Trusted/.test(line.text()) && this.problems.push(line.text()));
    const own = ["data:", "blob:", url.split(/[?#]/)[0]];
    page.on("request", (it) => own.some((start) => it.url().startsWith(start)) || this.problems.push(it.url()));
    await page.goto(url);
    await page.waitForSelector("#nodes > *, #slide svg, .exploring #explorer");
    return page;
  }

  async close() {
    await (await this.#browser).close();
    for (const stop of this.#servers.reverse()) await stop();
    rmSync(this.folder, { recursive: true, force: true });
    assert.deepEqual(this.problems, []);
  }
}

/** Waits until a part of the page has some text. */
export const sees = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor();

export const press = (page, name, options) => page.getByRole("button", { name, exact: true }).click(options);

/** Presses a button, and returns the text of the file that it saves. */
export async function saved(page, selector) {
  const [download] = await Promise.all([page.waitForEvent("download"), page.click(selector)]);
  return readFile(await download.path(), "utf8");
}

/** Asserts that the rows of an attack have as many blocks as its steps say. */
export async function assertRaceAgrees(page) {
  const { steps, rows } = await page.evaluate(() => ({
    steps: document.querySelector("#steps").textContent,
    rows: [...document.querySelectorAll("#race div")].map((row) => row.querySelectorAll("button").length),
  }));
  const [, secret, open = 0] =
    /(?:publishes|behind:) (\d+) block(?:.*?(?:replace|merchant's) (\d+) block)?/.exec(steps) ?? assert.fail(steps);
  // Without a secret block, the rows show the transactions instead.
  if (secret !== "0") assert.deepEqual(rows, [Number(open), Number(secret)], steps);
}

/** Asks until the answer is true. */
export async function until(what, isReached) {
  const deadline = Date.now() + TIME_LIMIT_MS;
  while (!(await isReached())) assert.ok(Date.now() < deadline, `still waiting until ${what}`);
}

"""Tests reports in headless Chromium; `scripts/suites/reports` runs it. It uses the DevTools protocol over two pipes, so that it sees every
exception, console error and request, can click like a user, and needs only Python's standard library. It also breaks a report in several
ways, and fails if it does not find a fault then.

`page.py --labels CHROMIUM REPORT...` checks only what holds for any report: the first screen, the layout, the labels, the downloads,
the order of families and the first axis of the plot."""

import base64
import fcntl
import json
import os
import pathlib
import re
import select
import subprocess
import sys
import tempfile
import time

WAIT_S_MAX = 60
# The cells of the sample: five sizes, three gossip protocols and two loss rates.
CELLS = 30
# The browser rounds the height of a line of text to whole pixels.
ROUNDING_PX = 1
# How the files of a figure begin.
FILE_STARTS = {".svg": rb"<svg [^>]*xmlns=", ".pdf": rb"%PDF-", ".csv": rb"(series|case),"}


class Chromium:
    """A browser that reads commands from its file descriptor 3, and writes answers and events to 4."""

    def __init__(self, program):
        self.profile = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        # Descriptors from 10 on, so that the shell below does not overwrite them when it assigns 3 and 4.
        pipes = os.pipe() + os.pipe()
        commands, self.commands, self.answers, answers = [fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 10) for end in pipes]
        for end in pipes:
            os.close(end)
        flags = ["--headless=new", "--remote-debugging-pipe", "--no-first-run", "--disable-gpu", "--disable-dev-shm-usage"]
        # No host name can be resolved, so nothing in a page can reach a network.
        flags += ["--host-resolver-rules=MAP * ~NOTFOUND"]
        flags += ["--disable-background-networking", "--hide-scrollbars", f"--user-data-dir={self.profile.name}"]
        if os.geteuid() == 0:
            flags.append("--no-sandbox")  # Chromium's sandbox refuses root.
        shell = ["bash", "-c", f'exec "$@" 3<&{commands} 4>&{answers}', "chromium", program, *flags]
        quiet = subprocess.DEVNULL
        self.process = subprocess.Popen(shell, pass_fds=(commands, answers), stdin=quiet, stdout=quiet, stderr=quiet)
        os.close(commands)
        os.close(answers)
        self.rest = b""
        self.events = []
        self.count = 0
        self.session = None

    def receive(self):
        """The next message."""
        end = time.monotonic() + WAIT_S_MAX
        while b"\0" not in self.rest:
            ready, _, _ = select.select([self.answers], [], [], max(0, end - time.monotonic()))
            piece = os.read(self.answers, 1 << 20) if ready else b""
            if not piece:
                raise RuntimeError("Chromium closed its output" if ready else f"Chromium did not answer within {WAIT_S_MAX} s")
            self.rest += piece
        message, self.rest = self.rest.split(b"\0", 1)
        return json.loads(message)

    def call(self, method, **parameters):
        """Sends a command and returns its answer. Events that arrive before the answer are stored."""
        self.count += 1
        message = {"id": self.count, "method": method, "params": parameters}
        if self.session:
            message["sessionId"] = self.session
        rest = json.dumps(message).encode() + b"\0"
        while rest:
            rest = rest[os.write(self.commands, rest):]
        while True:
            answer = self.receive()
            if answer.get("id") == self.count:
                if "error" in answer:
                    raise RuntimeError(f"{method}: {answer['error']['message']}")
                return answer["result"]
            self.events.append(answer)

    def wait_for(self, method):
        while not any(event.get("method") == method for event in self.events):
            self.events.append(self.receive())

    def open(self, path, scheme, has_script=True):
        """Opens a file in a new tab with a colour scheme."""
        self.session = None
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        self.session = session
        for domain in ["Page", "Runtime", "Log", "Network"]:
            self.call(f"{domain}.enable")
        media = [{"name": "prefers-color-scheme", "value": scheme}]
        self.call("Emulation.setEmulatedMedia", features=media)
        self.resize(1280, 1000)
        self.call("Emulation.setScriptExecutionDisabled", value=not has_script)
        self.events.clear()
        self.call("Page.navigate", url=pathlib.Path(path).absolute().as_uri())
        self.wait_for("Page.loadEventFired")

    def resize(self, width, height):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def unfold(self):
        self.value("for (const part of document.querySelectorAll('details.part')) part.open = true;")

    def value(self, script):
        """The result of a script, after its changes have been drawn."""
        drawn = f"(async () => {{ const result = (() => {{ {script} }})(); for (const _ of [0, 1]) await new Promise(requestAnimationFrame); return result; }})()"
        answer = self.call("Runtime.evaluate", expression=drawn, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in answer:
            raise RuntimeError(answer["exceptionDetails"].get("exception", {}).get("description", "a script failed"))
        return answer["result"].get("value")

    def mouse(self, selector, x=0.5, y=0.5, is_click=True):
        """Moves the pointer to a position in an element, given as shares of its size, and clicks."""
        box = self.value(
            f"const element = document.querySelector({json.dumps(selector)}); if (!element) return null;"
            "element.scrollIntoView({ block: 'center' }); const box = element.getBoundingClientRect();"
            "return [box.x, box.y, box.width, box.height];"
        )
        if not box:
            raise RuntimeError(f"there is no {selector}")
        place = {"x": box[0] + x * box[2], "y": box[1] + y * box[3]}
        self.call("Input.dispatchMouseEvent", type="mouseMoved", **place)
        if is_click:
            for kind in ["mousePressed", "mouseReleased"]:
                self.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **place)

    def download(self, selector):
        """Clicks a link, and returns the name and the content of the file that the browser saves."""
        with tempfile.TemporaryDirectory() as folder:
            session, self.session = self.session, None
            self.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=folder)
            self.session = session
            self.mouse(selector)
            end = time.monotonic() + WAIT_S_MAX
            while time.monotonic() < end:
                # An unfinished download has another ending, or is still empty.
                for path in pathlib.Path(folder).iterdir():
                    if path.suffix in FILE_STARTS and (content := path.read_bytes()):
                        return path.name, content
                time.sleep(0.05)
        raise RuntimeError(f"a click on {selector} saves no file")

    def picture(self, path):
        self.value("window.scrollTo(0, 0)")
        data = self.call("Page.captureScreenshot", format="png", captureBeyondViewport=True)["data"]
        path.write_bytes(base64.b64decode(data))

    def complaints(self, path):
        """Exceptions, errors, warnings, and requests for anything but the page itself."""
        address = pathlib.Path(path).absolute().as_uri()
        for event in self.events:
            match event.get("method"), event.get("params"):
                case "Runtime.exceptionThrown", params:
                    details = params["exceptionDetails"]
                    yield f"exception: {details.get('exception', {}).get('description', details['text'])}"
                case "Runtime.consoleAPICalled", params if params["type"] in ["error", "warning", "assert"]:
                    yield f"console: {params['args']}"
                case "Log.entryAdded", params if params["entry"]["level"] in ["error", "warning"]:
                    yield f"log: {params['entry']['text']}"
                case "Network.requestWillBeSent", params if params["request"]["url"] != address and not params["request"]["url"].startswith("data:"):
                    yield f"request: {params['request']['url']}"
                case "Page.javascriptDialogOpening", _:
                    yield "a dialogue opened"

    def close(self):
        self.session = None
        try:
            self.call("Browser.close")
        except (RuntimeError, OSError):
            self.process.kill()
        self.process.wait(timeout=WAIT_S_MAX)
        self.profile.cleanup()


def look_at_labels(browser):
    """Yields the labels in the figures of the open report that overlap or are cut off."""
    figures = browser.value(
        "const edges = (element) => { const box = element.getBoundingClientRect(); return [box.left, box.top, box.right, box.bottom]; };"
        "return [...document.querySelectorAll('figure svg')].filter((svg) => svg.checkVisibility()).map((svg) =>"
        " [edges(svg), [...svg.querySelectorAll('text')].map((text) => [text.textContent.trim(), edges(text)])]);"
    )
    if not figures:
        yield "there is no figure"
    for number, (frame, labels) in enumerate(figures, 1):
        for index, (text, box) in enumerate(labels):
            if max(frame[0] - box[0], frame[1] - box[1], box[2] - frame[2], box[3] - frame[3]) > 0:
                yield f"figure {number}: {text!r} is cut off"
            for other_text, other in labels[:index]:
                shared = [min(box[axis + 2], other[axis + 2]) - max(box[axis], other[axis]) for axis in [0, 1]]
                if min(shared) > ROUNDING_PX:
                    yield f"figure {number}: {text!r} overlaps {other_text!r}"


def look_at_layout(browser):
    """Yields what is wrong with the open report on wide and narrow screens."""
    browser.resize(1440, 900)
    if not browser.value("return document.querySelector('figure svg')?.getBoundingClientRect().bottom <= innerHeight;"):
        yield "the first screen has no whole figure"
    browser.resize(1200, 900)
    tables = "[...document.querySelectorAll('.wide')].filter((it) => it.checkVisibility())"
    if browser.value(f"return {tables}.some((it) => it.scrollWidth > it.clientWidth + {ROUNDING_PX});"):
        yield "a table is clipped at 1,200 pixels"
    browser.resize(400, 800)
    if browser.value("return document.documentElement.scrollWidth > innerWidth;"):
        yield "the page scrolls sideways at 400 pixels"
    if browser.value("return [...document.querySelectorAll('.panels .whole')].some((it) => it.checkVisibility());"):
        yield "panels do not stack at 400 pixels"
    yield from look_at_labels(browser)
    browser.resize(1280, 1000)
    browser.unfold()
    markdown = re.search(r".*(`|\*\*|\]\().*", browser.value("return document.querySelector('main').innerText;"))
    if markdown:
        yield f"raw Markdown shows: {markdown.group()[:200]}"
    yield from look_at_labels(browser)


def look_at_first_columns(browser):
    """Yields the tables of the open and unfolded report whose rows lose their names on a narrow screen."""
    browser.resize(400, 800)
    yield from browser.value(
        "return [...document.querySelectorAll('.wide:not(.readout)')].filter((wide) => wide.checkVisibility()).flatMap((wide) => {"
        " const table = wide.querySelector('table'); const column = table.classList.contains('families') ? 1 : 0;"
        " wide.scrollLeft = wide.scrollWidth; const frame = wide.getBoundingClientRect();"
        " const cells = [table.rows[0], ...table.tBodies[0].rows].map((row) => row.cells[column]);"
        f" const isLost = cells.some((cell) => cell.getBoundingClientRect().left < frame.left - {ROUNDING_PX}); wide.scrollLeft = 0;"
        " return isLost ? [`the column ${cells[0].textContent} scrolls out of view at 400 pixels`] : []; });"
    )
    browser.resize(1280, 1000)


def look_at_downloads(browser):
    """Yields what is wrong with the downloads of the open report's figures."""
    links = browser.value("return [...document.querySelectorAll('figure')].map((it) => it.querySelectorAll('a[download][href^=\"data:\"]').length);")
    if set(links) != {len(FILE_STARTS)}:
        yield "a figure does not have its files within the page"
        return
    for ending, start in FILE_STARTS.items():
        name, content = browser.download(f"figure a[download$='{ending}']")
        if name != f"figure-1{ending}" or not re.match(start, content):
            yield f"the first figure downloads as {name}, which begins with {content[:40]}"


def look_at_families(browser):
    """Yields what is wrong with the order of families, if the open report has them."""
    families = "return [...document.querySelector('.families')?.querySelectorAll('.family') ?? []].map((cell) => cell.textContent.toLowerCase());"
    if not browser.value(families):
        return
    for is_descending in [False, True]:
        browser.mouse(".families thead th button")
        names = browser.value(families)
        if names != sorted(names, reverse=is_descending):
            yield f"a click on the heading does not sort the families: {names}"


def look_at_first_axis(browser):
    """Yields a fault if the plot of the open report begins on an axis with one value, although another has several."""
    axis = browser.value("return document.querySelectorAll('#plot select')[1]?.selectedOptions[0].textContent;")
    # Each filter has the option "all" beside the values of its axis. The first filter is that of metrics.
    counts = browser.value(
        "return [...document.querySelectorAll('#filters label')].slice(1).map((label) => [label.firstChild.textContent, label.lastChild.length - 1]);"
    )
    if dict(counts).get(axis) == 1 and any(count > 1 for _, count in counts):
        yield f"the plot begins on the axis {axis}, which has one value"


def look_at_any(browser):
    """Yields the faults that any open report can have."""
    for check in [look_at_layout, look_at_first_columns, look_at_downloads, look_at_families, look_at_first_axis]:
        yield from check(browser)


def look(browser):
    """Tests the open report and yields its faults."""
    rows = "[...document.querySelectorAll('#means tbody tr')].filter((row) => !row.hidden)"
    ink = "document.querySelector('#plot canvas').toDataURL()"
    size = "const canvas = document.querySelector('#plot canvas'); return canvas ? [canvas.width, canvas.height] : [0, 0];"
    column = f"return {rows}.map((row) => Number(row.cells[0].dataset.value));"

    for table in ["runs", "means", "metrics", "growths", "failures"]:
        if not browser.value(f"return document.querySelector('#{table} tbody tr') !== null;"):
            yield f"the table {table} is empty"
    if browser.value(f"return {rows}.length;") != CELLS:
        yield f"the table of means does not have {CELLS} rows"
    if browser.value("return document.querySelector('img') !== null;"):
        yield "a name became an element"
    if min(browser.value(size)) < 100:
        yield "there is no plot, or it has no size"
        return

    # Numbers of peers must be sorted as numbers: 1000 after 500. Equal rows keep their order.
    before = browser.value(f"return {rows}.map((row) => row.dataset.place);")
    browser.mouse("#means thead th button")
    if browser.value(column) != sorted(browser.value(column)) or browser.value(f"return {rows}.map((row) => row.dataset.place);") != before:
        yield "a click on a heading does not sort in ascending order, or is not stable"
    browser.mouse("#means thead th button")
    if browser.value(column) != sorted(browser.value(column), reverse=True) or browser.value(column)[0] != 1000:
        yield "a second click does not sort in descending order"
    if browser.value("return document.querySelector('#means thead th').getAttribute('aria-sort');") != "descending":
        yield "the heading does not state the order"
    arrow = "return getComputedStyle(document.querySelector('#means thead th button'), '::after').content;"
    if browser.value(arrow) != '"↓"':
        yield f"the heading has no arrow pointing down, but {browser.value(arrow)}"
    means = f"return {rows}.map((row) => row.querySelector('[data-metric=\"2\"][data-run=\"1\"]')).map((cell) => cell.dataset.value ?? null);"
    browser.mouse("#means thead tr:nth-child(2) th[data-metric='2'][data-run='1'] button")
    sorted_means = [None if value is None else float(value) for value in browser.value(means)]
    known = [value for value in sorted_means if value is not None]
    if len(known) != 18 or sorted_means != sorted(known) + [None] * (CELLS - 18):
        yield "a column of one run is not sorted by its means, or missing values are not last"

    def choose(form, number, value):
        return browser.value(
            f"const select = document.querySelectorAll('{form} select')[{number}]; select.value = '{value}';"
            "select.dispatchEvent(new Event('change', { bubbles: true }));"
        )

    first = browser.value(f"return {ink};")
    lines = "return document.querySelectorAll('#plot .u-legend tbody tr').length;"
    if browser.value(lines) != 12:
        yield f"there are {browser.value(lines)} lines instead of 12, for two runs, three gossip protocols and two loss rates"
    choose("#filters", 2, 0)
    if browser.value(f"return {rows}.length;") != CELLS / 3 or browser.value(lines) != 4:
        yield "the filter of an axis does not apply to the table and the plot"
    choose("#filters", 2, "")
    choose("#filters", 0, 1)
    shown = "return [...document.querySelectorAll('#means thead tr:first-child [data-metric]')].filter((cell) => cell.offsetWidth > 0).length;"
    if browser.value(shown) != 1:
        yield "the filter of metrics does not leave a single one"
    choose("#filters", 0, "")
    choose("#filters", 4, 0)
    widths = f"return [...document.querySelectorAll('#means thead tr:first-child [data-metric]')].map((cell) => cell.colSpan);"
    if browser.value(lines) != 6 or browser.value(widths) != [1, 1, 1, 1]:
        yield "the filter of runs does not leave a single one"
    choose("#filters", 4, "")
    if browser.value(f"return {ink};") != first:
        yield "the plot is not the same after a filter is removed"

    for number, name in enumerate(["horizontal", "vertical"]):
        before = browser.value(f"return {ink};")
        browser.mouse(f"#plot .switch:nth-of-type({number + 3}) input")
        if browser.value(f"return {ink};") == before:
            yield f"the switch to a logarithmic {name} axis does not change the plot"
    choose("#plot", 0, 1)
    if browser.value(f"return {ink};") == first:
        yield "selecting another metric does not change the plot"
    for number in [1, 3]:
        before = browser.value(f"return {ink};")
        choose("#plot", 1, {1: 1, 3: -1}[number])
        if browser.value(f"return {ink};") == before or min(browser.value(size)) < 100:
            yield "selecting another horizontal axis does not change the plot"
    choose("#plot", 1, 0)
    browser.mouse("#plot .u-over", 0.5, 0.5, is_click=False)
    read = browser.value("return document.querySelector('#plot .readout').innerText;")
    if not re.search(r"copies_per_message.* at peers.* = \d+", read) or not re.search(r"\t\d+(\.\d+)?\t", read):
        yield f"pointing at the plot shows no values: {read[:200]}"


def look_without_script(browser):
    """Tests the open report with scripts disabled and yields its faults."""
    browser.call("Runtime.evaluate", expression="for (const part of document.querySelectorAll('details.part')) part.open = true;")
    seen = "[document.querySelectorAll('#means tbody tr').length, document.querySelector('noscript').innerText, document.querySelector('#plot').offsetHeight]"
    # The protocol can evaluate scripts even if the page cannot.
    rows, note, height = browser.call("Runtime.evaluate", expression=seen, returnByValue=True)["result"]["value"]
    if rows != CELLS or not note.startswith("Script is switched off.") or height != 0:
        yield "without scripts the tables are not complete, or there is no notice"


def faults(browser, path, scheme="light"):
    """Opens a report and returns all its faults."""
    browser.open(path, scheme)
    found = []
    try:
        found.extend(look_at_any(browser))
        found.extend(look(browser))
    except RuntimeError as error:
        found.append(str(error))
    return found + list(browser.complaints(path))


def broken(text):
    """Broken versions of a report, each with a fault that must be found."""
    plot = re.search(r"<script>/\*.*?</script>", text, re.DOTALL).group()
    yield "a syntax error in its script", text.replace('"use strict";\n(() => {', '"use strict";\n(() => {{', 1)
    label = re.search(r"<text .*?</text>", text, re.DOTALL).group()
    yield "two labels in one place", text.replace(label, label * 2, 1)
    yield "a label beyond the edge", text.replace(label, re.sub(r' x="\d+"', ' x="-40"', label), 1)
    yield "a figure below the first screen", text.replace("<main>", '<main><div style="height: 900px"></div>', 1)
    yield "a clipped table", text.replace("<table", '<table style="min-width: 1300px"', 1)
    yield "a first column that scrolls away", text.replace("position: sticky; left: 0;", "", 1)
    yield "a figure that needs a file beside the page", text.replace('href="data:', 'href="plots/', 1)
    yield "raw Markdown", text.replace("<main>", "<main>`synod`", 1)
    yield "no uPlot", text.replace(plot, "")
    yield "a console error", text.replace('"use strict";\n(() => {', '"use strict";\nconsole.error("broken");\n(() => {', 1)
    yield "a picture that is not part of the page", text.replace("<main>", '<main><img src="missing.png">', 1)
    yield "values sorted as texts", text.replace('return "value" in cell.dataset && !Number.isNaN(number) ? number :', "return", 1)


def main(program, plain, hostile, pictures):
    browser = Chromium(program)
    wrong = 0
    try:
        for path, scheme in [(plain, "light"), (plain, "dark"), (hostile, "light")]:
            found = faults(browser, path, scheme)
            print(f"{pathlib.Path(path).stem}, {scheme}: {'; '.join(found) or 'no faults'}")
            wrong += len(found)
        browser.open(plain, "light", has_script=False)
        found = [*look_without_script(browser), *browser.complaints(plain)]
        print(f"plain, without script: {'; '.join(found) or 'no faults'}")
        wrong += len(found)
        for scheme in ["light", "dark"]:
            browser.open(plain, scheme)
            browser.value("for (const box of document.querySelectorAll('#plot .switch:nth-of-type(3) input')) box.click();")
            browser.picture(pathlib.Path(pictures) / f"report-{scheme}.png")
        text = pathlib.Path(plain).read_text(encoding="utf-8")
        for name, page in broken(text):
            path = pathlib.Path(plain).with_name("broken.html")
            path.write_text(page, encoding="utf-8")
            found = faults(browser, path) if page != text else []
            print(f"with {name}: {f'found {len(found)} faults, first: {found[0].splitlines()[0]}' if found else 'NOT FOUND'}")
            wrong += not found
    finally:
        browser.close()
    return 1 if wrong else 0


def check_layout(program, *reports):
    browser = Chromium(program)
    wrong = 0
    try:
        for path in reports:
            browser.open(path, "light")
            found = [*look_at_any(browser), *browser.complaints(path)]
            print(f"{path}: {'; '.join(found) or 'no faults'}")
            wrong += len(found)
    finally:
        browser.close()
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(check_layout(*sys.argv[2:]) if sys.argv[1] == "--labels" else main(*sys.argv[1:]))

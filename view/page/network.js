// The network: nodes as buttons, their links on a canvas, and messages in flight on a second one.

import { fill, html, part, say, visible } from "./dom.js";
import { LAYOUTS, layOut, onGrid } from "./layout.js";
import { shownSearches } from "./search.js";
import { CLASSES, classOf, number } from "./words.js";

/** With more nodes, the page shows groups of `GROUP`, and one group's nodes on a click. */
const NODES_MAX = 200;
const GROUP = 100;
/** With more nodes, only those that are chosen or unusual are named. */
const LABELS_MAX = 30;
/** A message takes at least this long on the screen, in the viewer's milliseconds. */
const FLIGHT_MS = 450;
/** The most messages that are drawn at once. */
const FLIGHTS_MAX = 500;
const LINK_STYLES = { open: ["#8a929c", []], slow: ["#e69f00", [2, 3]], cut: ["#d55e00", [7, 6]] };

/** @param {Page} page */
export function network(page) {
  const { model, clock } = page;
  const [links, flights] = ["links", "flights"].map(
    (id) => /** @type {CanvasRenderingContext2D} */ (/** @type {HTMLCanvasElement} */ (part(id)).getContext("2d")),
  );
  /** @type {import("./layout.js").Layout} */
  let layout = { places: new Map(), links: [] };
  let [width, height, group, drawn] = [0, 0, -1, ""];
  /** @param {Point} place @returns {Point} */
  const pixel = ([x, y]) => [
    width / 2 + x * Math.min(width / 2 - 36, 0.7 * height),
    height / 2 - 8 + y * (height / 2 - 32),
  ];
  /** @param {number} from @param {number} to @returns {[Point, Point] | undefined} */
  const ends = (from, to) => {
    const [one, other] = [layout.places.get(from), layout.places.get(to)];
    return one && other && [pixel(one), pixel(other)];
  };

  /** @param {HTMLElement} button @param {Point} place */
  const put = (button, place) => {
    const [x, y] = pixel(place);
    Object.assign(button.style, { left: `${x}px`, top: `${y}px` });
    return button;
  };

  /** @param {number} node @param {MouseEvent} event */
  const chooseNode = (node, event) => {
    const chosen = page.choice.nodes;
    const others = event.shiftKey ? chosen.filter((other) => other !== node) : [];
    const isDropped = chosen.includes(node) && (event.shiftKey || chosen.length === 1);
    page.choose({ nodes: isDropped ? others : [...others, node], tab: "faults" });
  };

  part("flights").onclick = (event) => {
    const lines = layout.links.map(({ from, to }) => ends(from, to));
    const link = layout.links[nearest(lines, [event.offsetX, event.offsetY])];
    page.choose(link ? { nodes: [link.from, link.to], tab: "faults" } : { nodes: [] });
  };
  part("zoom-out").onclick = () => {
    group = -1;
    page.choose({});
  };

  const drawGroups = () => {
    const count = Math.ceil(model.nodes.length / GROUP);
    fill("nodes", ["groups", width, height], () =>
      Array.from({ length: count }, (_, index) => {
        const label = `${model.name(index * GROUP)} and the next ${GROUP - 1}`;
        const click = () => {
          group = index;
          page.choose({});
        };
        return put(
          html("button", { class: "node group", title: label, "aria-label": label, click }),
          onGrid(index, count),
        );
      }),
    );
    for (const [index, button] of [...part("nodes").querySelectorAll("button")].entries()) {
      const standings = page.moment.present
        .slice(index * GROUP, (index + 1) * GROUP)
        .map((node) => page.moment.standing(node));
      let sum = 0;
      const slices = ["tip", "fork", "secret", "behind", "down"].map((standing) => {
        sum += standings.filter((other) => other === standing).length;
        return `var(--${standing}) 0 ${sum / standings.length}turn`;
      });
      button.style.background = `conic-gradient(${slices})`;
    }
  };

  /** @param {number[]} nodes @param {Search | undefined} search */
  const drawNodes = (nodes, search) => {
    const { moment, choice } = page;
    fill("nodes", [[...layout.places], width, height], () =>
      [...layout.places].map(([node, place]) => {
        const click = (/** @type {MouseEvent} */ event) => chooseNode(node, event);
        return put(html("button", { "data-key": node, "aria-label": model.name(node), click }, html("span")), place);
      }),
    );
    const block = model.blockById.get(choice.block);
    const isSmall = nodes.length > Math.min(LABELS_MAX, width / 18);
    for (const button of part("nodes").querySelectorAll("button")) {
      const node = Number(button.dataset.key);
      const [badges, isChosen] = [moment.badges(node), choice.nodes.includes(node)];
      const role = search?.node === node ? "asks" : search?.holders.includes(node) && "has it";
      const lacksBlock = block && model.branch(moment.tips[node], block.height - 1).at(-1) !== block;
      const classes = [
        moment.standing(node),
        isSmall && !role && "small",
        badges.length > 0 && "unusual",
        lacksBlock && "faint",
      ];
      const label = [visible(model.name(node)), ...badges, role].filter(Boolean).join("\n");
      const state = { className: `node ${classes.filter(Boolean).join(" ")}`, ariaPressed: String(isChosen) };
      const title = `${label}\nat height ${number(moment.tips[node]?.height ?? 0)}`;
      if (button.title === title && button.className === state.className && button.ariaPressed === state.ariaPressed)
        continue;
      Object.assign(button, { ...state, title }).children[0].textContent = label;
    }
  };

  /** @param {[Point, Point] | undefined} line */
  const trace = (line) => {
    if (line) links.moveTo(...line[0]);
    if (line) links.lineTo(...line[1]);
  };

  /** @param {([Point, Point] | undefined)[]} lines @param {string} colour @param {number} alpha */
  const stroke = (lines, colour, alpha, lineWidth = 1, dashes = /** @type {number[]} */ ([])) => {
    Object.assign(links, { strokeStyle: colour, globalAlpha: alpha, lineWidth }).beginPath();
    links.setLineDash(dashes);
    lines.forEach(trace);
    links.stroke();
  };

  /** @param {Search | undefined} search */
  const drawLinks = (search) => {
    const { nodes } = page.choice;
    clear(links, width, height);
    stroke(
      (layout.tree ?? []).map(([from, to]) => [pixel(from), pixel(to)]),
      CLASSES.other,
      0.9,
      1.5,
    );
    const alpha = search ? 0.12 : Math.max(0.16, Math.min(0.6, 30 / layout.links.length));
    const lines = (/** @type {(link: import("./moment.js").Link) => boolean} */ keep) =>
      layout.links.filter(keep).map(({ from, to }) => ends(from, to));
    for (const [state, [colour, dashes]] of /** @type {[string, [string, number[]]][]} */ (
      Object.entries(LINK_STYLES)
    )) {
      stroke(
        lines((link) => link.state === state),
        colour,
        state === "open" ? alpha : Math.min(1, 2 * alpha),
        1,
        dashes,
      );
    }
    const chosenEnds = Math.min(2, nodes.length || 1);
    stroke(
      lines(
        ({ from, to, state }) =>
          state !== "cut" && Number(nodes.includes(from)) + Number(nodes.includes(to)) >= chosenEnds,
      ),
      CLASSES.block,
      0.8,
      1.5,
    );
    if (search)
      stroke(
        search.path.map(([from, to]) => ends(from, to)),
        CLASSES.payment,
        0.9,
        search.path.length > 60 ? 1 : 2.5,
      );
  };

  const update = () => {
    const { moment, choice } = page;
    ({ clientWidth: width, clientHeight: height } = part("stage"));
    const isLarge = model.nodes.length > NODES_MAX;
    const nodes = !isLarge ? moment.present : group < 0 ? [] : moment.present.slice(group * GROUP, (group + 1) * GROUP);
    const first = model.nodes[0].tables.values.at(-1);
    const layouts = [...LAYOUTS].filter(
      ([, [, role]]) =>
        !role || (first && (role in first.roles || (role === "superpeer" && model.header.modes.includes(role)))),
    );
    fill("layouts", [layouts, choice.layout], () =>
      layouts.map(([name, [label]]) =>
        html(
          "button",
          {
            "data-key": name,
            "aria-pressed": `${name === choice.layout}`,
            click: () => page.choose({ layout: name, mode: "" }),
          },
          label,
        ),
      ),
    );
    const search = choice.tab === "search" ? shownSearches(page).find(({ mode }) => mode === choice.mode) : undefined;
    const tables =
      choice.layout === "gossip"
        ? 0
        : nodes.reduce((sum, node) => sum + model.nodes[node].tables.count(moment.time), 0);
    const key = JSON.stringify([moment.topology.key, tables, choice, group, width, height, search?.time_ms]);
    if (key !== drawn) {
      layout = layOut(page, nodes);
      drawLinks(search);
    }
    drawn = key;
    part("zoom-out").hidden = group < 0;
    if (isLarge && group < 0) drawGroups();
    else drawNodes(nodes, search);
    const hint =
      isLarge && group < 0 ? `Each circle is ${GROUP} nodes. Choose one to see them.` : LAYOUTS.get(choice.layout)?.[2];
    say("network-hint", search ? `Green lines are the messages of the search by ${search.mode}.` : (hint ?? ""));
  };

  let flown = "";
  const animate = () => {
    const key = `${clock.time} ${drawn}`;
    if (key === flown) return;
    flown = key;
    clear(flights, width, height);
    const shortest = FLIGHT_MS * clock.speed;
    const isInFlight = (/** @type {Message} */ { sent, arrived }) =>
      sent <= clock.time && clock.time < Math.max(arrived, sent + shortest);
    const messages = model.messages.all.between(clock.time - shortest, clock.time + 2000).filter(isInFlight);
    // Blocks and votes come first if there are too many.
    const isMinor = (/** @type {Message} */ message) => ["payment", "other"].includes(classOf(message));
    const [minor, major] = [messages.filter(isMinor), messages.filter((message) => !isMinor(message))];
    for (const message of [...minor.slice(0, FLIGHTS_MAX / 2), ...major.slice(0, FLIGHTS_MAX)]) {
      const line = ends(message.from, message.to);
      if (!line) continue;
      const done = (clock.time - message.sent) / Math.max(message.arrived - message.sent, shortest);
      const [x, y] = [0, 1].map((axis) => line[0][axis] + done * (line[1][axis] - line[0][axis]));
      const size = isMinor(message) ? 3 : 7;
      flights.fillStyle = CLASSES[classOf(message)];
      flights.fillRect(x - size / 2, y - size / 2, size, size);
    }
  };
  return { update, animate };
}

/** @param {CanvasRenderingContext2D} context @param {number} width @param {number} height */
function clear(context, width, height) {
  const size = { width: Math.round(width * devicePixelRatio), height: Math.round(height * devicePixelRatio) };
  if (context.canvas.width !== size.width || context.canvas.height !== size.height) Object.assign(context.canvas, size);
  context.setTransform(devicePixelRatio, 0, 0, devicePixelRatio, 0, 0);
  context.clearRect(0, 0, width, height);
}

/** The index of the line that is nearest to a point, or -1 if none is near. @param {([Point, Point] | undefined)[]} lines @param {Point} point */
export function nearest(lines, [x, y]) {
  let [best, least] = [-1, 8];
  for (const [index, line] of lines.entries()) {
    if (!line) continue;
    const [[x1, y1], [x2, y2]] = line;
    const along = Math.min(
      1,
      Math.max(0, ((x - x1) * (x2 - x1) + (y - y1) * (y2 - y1)) / ((x2 - x1) ** 2 + (y2 - y1) ** 2)),
    );
    const distance = Math.hypot(x1 + along * (x2 - x1) - x, y1 + along * (y2 - y1) - y);
    if (distance < least) [best, least] = [index, distance];
  }
  return best;
}

// The network: nodes as buttons, their links on a canvas, and messages in flight on a second one.

import { fill, html, part, say, visible } from "./dom.js";
import { LAYOUTS, layOut, onGrid } from "./layout.js";
import { Ids, routeOf } from "./route.js";
import { chosenSearch } from "./search.js";
import { drawSpread, spreadingBlock } from "./spread.js";
import { CLASSES, caption, classOf, clipped, isMinor, number } from "./words.js";

/** With more nodes, the page shows how blocks spread, or groups of `GROUP`, and one group's nodes on a click. */
const NODES_MAX = 200;
const GROUP = 100;
/** With more nodes, only those that are chosen or unusual are named. */
const LABELS_MAX = 30;
/** A message takes at least this long on the screen, in the viewer's milliseconds. */
const FLIGHT_MS = 450;
/** The most messages that are drawn at once. */
const FLIGHTS_MAX = 500;
/** With more messages in flight, none shows its values. */
const CAPTIONS_MAX = 8;
const LINK_STYLES = { open: ["#8a929c", []], slow: ["#e69f00", [2, 3]], cut: ["#d55e00", [7, 6]] };

/** @param {Page} page */
export function network(page) {
  const { model, clock } = page;
  const [links, flights] = ["links", "flights"].map(
    (id) => /** @type {CanvasRenderingContext2D} */ (/** @type {HTMLCanvasElement} */ (part(id)).getContext("2d")),
  );
  /** @type {import("./layout.js").Layout} */
  let layout = { places: new Map(), links: [] };
  /** The ids that the layout is ordered by. @type {Ids | undefined} */
  let ids;
  let isLarge = false;
  const colours = getComputedStyle(part("network"));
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
    const { present } = page.moment;
    const count = Math.ceil(present.length / GROUP);
    fill("nodes", ["groups", present.length, width, height], () =>
      Array.from({ length: count }, (_, index) => {
        const label = `${model.name(present[index * GROUP])} and the next ${GROUP - 1}`;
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
      const label = [visible(model.name(node)) + (ids ? `: ${ids.of(node)}` : ""), ...badges, role]
        .filter(Boolean)
        .join("\n");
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
    if (!search) return;
    const { hops } = routeOf(model, search);
    const way =
      hops.length > 0 ? hops.map(({ from, to }) => ends(from, to)) : search.path.map(([from, to]) => ends(from, to));
    stroke(way, CLASSES.transaction, 0.9, way.length > 60 ? 1 : 2.5);
    for (const [index, line] of way.slice(0, hops.length).entries()) {
      if (line) write(links, String(index + 1), [(line[0][0] + line[1][0]) / 2, (line[0][1] + line[1][1]) / 2]);
    }
    if (layout.key) write(links, ids ? `key ${ids.key}` : "key", pixel([0.86 * layout.key[0], 0.86 * layout.key[1]]));
  };

  /** Writes on a patch of the panel's colour. @param {CanvasRenderingContext2D} context @param {string} text @param {Point} point */
  const write = (context, text, [x, y]) => {
    Object.assign(context, { font: "600 12px system-ui, sans-serif", textAlign: "center", globalAlpha: 1 });
    const half = context.measureText(text).width / 2 + 3;
    context.fillStyle = colours.backgroundColor;
    context.fillRect(x - half, y - 8, 2 * half, 16);
    context.fillStyle = colours.color;
    context.fillText(text, x, y + 4);
  };

  /** The names and labels of the layouts that the records allow. @returns {string[][]} */
  const offered = () => {
    const [first = 0] = page.moment.present;
    const roles = new Set(Object.keys(model.nodes[first].tables.values.at(-1)?.roles ?? {})).add("");
    if (model.hasZones) roles.add("zones");
    if (roles.size > 1 && model.header.modes.includes("superpeer")) roles.add("superpeer");
    const layouts = [...LAYOUTS].filter(([, [, role]]) => roles.has(role)).map(([name, [label]]) => [name, label]);
    if (isLarge) return [["spread", "Spread"], ...layouts];
    return model.hasChain ? layouts : layouts.reverse();
  };

  /** @param {Block | undefined} block */
  const showSpread = (block) => {
    const { moment } = page;
    const arrived = model.adoptions.get(block?.id ?? "")?.count;
    const key = JSON.stringify([block?.id, arrived, moment.topology.key, width, height]);
    if (key === drawn) return;
    [drawn, layout] = [key, { places: new Map(), links: [] }];
    clear(links, width, height);
    const { curve, hint } = drawSpread(page, block, links, [width, height]);
    fill("nodes", key, () => [curve]);
    say("network-hint", hint);
  };

  const update = () => {
    const { moment, choice } = page;
    ({ clientWidth: width, clientHeight: height } = part("stage"));
    isLarge = moment.present.length > NODES_MAX;
    if (!isLarge || group * GROUP >= moment.present.length) group = -1;
    const layouts = offered();
    const [name] = layouts.find(([name]) => name === choice.layout) ?? layouts[0];
    fill("layouts", [layouts, name], () =>
      layouts.map(([other, label]) => {
        const click = () => page.choose({ layout: other, mode: "" });
        return html("button", { "data-key": other, "aria-pressed": `${other === name}`, click }, label);
      }),
    );
    part("zoom-out").hidden = group < 0 || name === "spread";
    part("legend").classList.toggle("unused", name === "spread");
    if (name === "spread") return showSpread(spreadingBlock(page));

    const nodes = !isLarge ? moment.present : group < 0 ? [] : moment.present.slice(group * GROUP, (group + 1) * GROUP);
    const search = chosenSearch(page);
    const tables =
      name === "gossip" ? 0 : nodes.reduce((sum, node) => sum + model.nodes[node].tables.count(moment.time), 0);
    const key = JSON.stringify([moment.topology.key, tables, name, choice, group, width, height, search?.time_ms]);
    if (key !== drawn) {
      layout = layOut(page, nodes, { layout: name, nodes: choice.nodes }, search?.key);
      const hasIds = ["chord", "kademlia"].includes(name);
      ids = !hasIds ? undefined : search ? routeOf(model, search).ids : new Ids(model, moment.time);
      drawLinks(search);
    }
    drawn = key;
    if (isLarge && group < 0) drawGroups();
    else drawNodes(nodes, search);
    const hint =
      isLarge && group < 0 ? `Each circle is ${GROUP} nodes. Choose one to see them.` : LAYOUTS.get(name)?.[2];
    say("network-hint", search ? `Green lines are the path of the search by ${search.mode}.` : (hint ?? ""));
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
    const [minor, major] = [messages.filter(isMinor), messages.filter((message) => !isMinor(message))];
    for (const message of [...minor.slice(0, FLIGHTS_MAX / 2), ...major.slice(0, FLIGHTS_MAX)]) {
      const line = ends(message.from, message.to);
      if (!line) continue;
      const done = (clock.time - message.sent) / Math.max(message.arrived - message.sent, shortest);
      const [x, y] = [0, 1].map((axis) => line[0][axis] + done * (line[1][axis] - line[0][axis]));
      const size = isMinor(message) ? 3 : 7;
      flights.fillStyle = CLASSES[classOf(message)];
      flights.fillRect(x - size / 2, y - size / 2, size, size);
      if (message.text && size > 3 && major.length <= CAPTIONS_MAX)
        write(flights, visible(clipped(caption(model, message), 40)), [x, y - 14]);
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

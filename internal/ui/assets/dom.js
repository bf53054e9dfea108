// Describes elements and updates the document in place, so that polling keeps focus, selection and scroll position.
// Strings only ever become text nodes and attribute values.

/** @type {WeakMap<Node, Tag>} */
const rendered = new WeakMap();

/** @type {(content: Content) => (Tag | string)[]} */
const flatten = (content) => {
  if (Array.isArray(content)) return content.flatMap(flatten);
  if (typeof content === "number") return [String(content)];
  return [content || ""]; // an absent child keeps its place, so its siblings keep their elements
};

/**
 * Describes an element. The selector is "name.class.class". An element whose `key` changes is replaced.
 * @type {(selector: string, props?: Tag["props"], ...children: Content[]) => Tag}
 */
export const h = (selector, props = {}, ...children) => {
  const [name = "div", ...classes] = selector.split(".");
  return { name, props: { class: classes.join(" ") || undefined, ...props }, children: flatten(children) };
};

/** @type {(element: Element, tag: Tag) => void} */
const update = (element, tag) => {
  const before = rendered.get(element)?.props ?? {};
  rendered.set(element, tag);
  render(element, tag.children);
  for (const name of Object.keys({ ...before, ...tag.props })) {
    const value = tag.props[name];
    if (value === before[name] || name === "key") continue;
    if (name.startsWith("on") || name === "checked") Reflect.set(element, name, value ?? null);
    else if (name === "value") Reflect.set(element, name, value ?? "");
    else if (value === undefined || value === false) element.removeAttribute(name);
    else element.setAttribute(name, value === true ? "" : String(value));
  }
};

/** @type {(parent: Element, node: ChildNode | null, child: Tag | string) => ChildNode} */
const reuseOrCreate = (parent, node, child) => {
  if (typeof child === "string") {
    if (!(node instanceof Text)) return new Text(child);
    if (node.data !== child) node.data = child;
    return node;
  }
  const same =
    node instanceof Element && node.localName === child.name && rendered.get(node)?.props.key === child.props.key;
  const element = same
    ? node
    : document.createElementNS(child.name === "svg" ? "http://www.w3.org/2000/svg" : parent.namespaceURI, child.name);
  update(element, child);
  return element;
};

/** @type {(parent: Element, content: Content) => void} */
export const render = (parent, content) => {
  const nodes = [...parent.childNodes];
  const children = flatten(content);
  for (const [i, child] of children.entries()) {
    const old = nodes[i] ?? null;
    const node = reuseOrCreate(parent, old, child);
    if (!old) parent.append(node);
    else if (node !== old) old.replaceWith(node);
  }
  for (const node of nodes.slice(children.length)) node.remove();
};

/**
 * Is `render`, and gives the focus of an element that goes to the nearest one around it that stays. The focus would
 * otherwise fall to the document, where the keyboard and a screen reader start again.
 * @type {typeof render}
 */
export const renderKeepingFocus = (parent, content) => {
  /** @type {Element[]} */
  const around = [];
  for (let at = document.activeElement; at && parent.contains(at); at = at.parentElement) around.push(at);
  render(parent, content);

  const nearest = around.find((element) => element.isConnected);
  if (nearest === around[0] || !(nearest instanceof HTMLElement)) return;
  if (nearest.tabIndex < 0) nearest.tabIndex = -1;
  nearest.focus({ preventScroll: true });
};

/** @type {(handle: (value: string) => void) => (event: { target: HTMLInputElement }) => void} */
export const withValue = (handle) => (event) => handle(event.target.value);

/** @typedef {(name: string) => string} Fields */

/** @type {(handle: (field: Fields) => void) => (event: Event & { currentTarget: HTMLFormElement }) => void} */
export const withFields = (handle) => (event) => {
  event.preventDefault();
  const data = new FormData(event.currentTarget);
  handle((name) => String(data.get(name) ?? ""));
};

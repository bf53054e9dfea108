// Connects a page to the URL and to the data that it polls.
import { get, problemOf } from "./api.js";
import { UNREACHABLE } from "./problem.js";
import { href, route, withQuery } from "./url.js";

const POLL_MS = 2000;
const DENIED_POLL_MS = 600_000;
/** The pause in typing after which a search starts. */
const TYPING_MS = 250;

/**
 * The latest response and error. While `loading`, data belongs to earlier parameters.
 * @template T
 * @typedef {{ data?: T, error?: Problem, loading: boolean }} Resource
 */

/**
 * @template T
 * @typedef {object} Polling
 * @property {(data: T, first: boolean) => void} [onData] sees each response
 * @property {(data: T) => Params | false} [next] adds to the following request, or ends polling
 * @property {number} [interval] in milliseconds
 * @property {number} [retry] the interval after a failure
 */

/**
 * Waits, and then until the tab is visible: a hidden tab gets no animation frames.
 * @type {(ms: number) => Promise<unknown>}
 */
const pause = (ms) => new Promise((resolve) => setTimeout(() => requestAnimationFrame(resolve), ms));

export class View {
  /** @type {Map<string, { url: string, used: boolean, abort: AbortController, resource: Resource<unknown> }>} */
  #polls = new Map();

  /** When a key last changed the URL. */
  #typedAt = -Infinity;

  /** The order of a table until the URL names one. */
  defaultSort = "name";

  /**
   * The frame sets them before each redraw. They are null until the cluster has said.
   * @type {Rights}
   */
  clusterRights = null;

  /** The frame sets this too. Without Describe on the cluster, it means that the person is in a team. */
  seesTeams = false;

  /**
   * @param {boolean} writes
   * @param {() => void} redraw
   */
  constructor(writes, redraw) {
    this.writes = writes;
    this.redraw = redraw;
  }

  /** @param {string} name */
  param(name) {
    return route().params[name] ?? "";
  }

  /** @param {Params} changes */
  href(changes) {
    const { page, params } = route();
    return href(page, { ...params, ...changes });
  }

  /**
   * Changes the URL without a history entry.
   * @param {Params} changes
   */
  set(changes) {
    history.replaceState(null, "", this.href(changes));
    this.redraw();
  }

  /**
   * Is `set` for each key. The URL always has what a box shows, but requests wait until the typing pauses.
   * @param {Params} changes
   */
  type(changes) {
    this.#typedAt = performance.now();
    this.set(changes);
  }

  /** Reports whether the last attempt of a poll did not reach the UI's server. */
  isCutOff() {
    return [...this.#polls.values()].some(({ resource }) => resource.error?.message === UNREACHABLE.message);
  }

  /**
   * Polls an endpoint for as long as each redraw asks for it.
   * @template {keyof Endpoints} K
   * @param {K} endpoint
   * @param {Params} params
   * @param {Polling<Endpoints[K]>} polling
   */
  use(endpoint, params = {}, polling = {}) {
    const url = withQuery(endpoint, params);
    const old = this.#polls.get(endpoint);
    const poll =
      old?.url === url
        ? old
        : { url, used: true, abort: new AbortController(), resource: { data: old?.resource.data, loading: true } };
    const resource = /** @type {Resource<Endpoints[K]>} */ (poll.resource);
    poll.used = true;
    if (poll !== old) {
      old?.abort.abort();
      this.#polls.set(endpoint, poll);
      const { signal } = poll.abort;
      void this.#poll((more) => get(endpoint, { ...params, ...more }, signal), resource, polling, signal);
    }
    return resource;
  }

  /**
   * @template T
   * @param {(more: Params) => Promise<T>} load
   * @param {Resource<T>} resource
   * @param {Polling<T>} polling
   * @param {AbortSignal} signal
   */
  async #poll(load, resource, { onData, next, interval = POLL_MS, retry = POLL_MS }, signal) {
    /** @type {Params | false} */
    let more = {};
    let first = true;
    if (performance.now() < this.#typedAt + TYPING_MS) await pause(TYPING_MS);
    while (more && !signal.aborted) {
      const started = performance.now();
      try {
        const data = await load(more);
        signal.throwIfAborted();
        Object.assign(resource, { data, error: undefined });
        onData?.(data, first);
        more = next?.(data) ?? {};
        first = false;
      } catch (error) {
        if (signal.aborted) return;
        resource.error = problemOf(error);
        // Only an outage leaves the last response on display.
        if (first || (resource.error.status ?? 500) < 500) resource.data = undefined;
      }
      resource.loading = false;
      this.redraw();
      // Brokers log and count each denial.
      const afterFailure = resource.error?.status === 403 ? DENIED_POLL_MS : retry;
      const wait = resource.error ? afterFailure : interval;
      // A slow cluster is polled less often.
      await pause(Math.min(Math.max(wait, 3 * (performance.now() - started)), 4 * wait));
    }
  }

  /** Reloads all data now. */
  refresh() {
    for (const poll of this.#polls.values()) poll.url = "";
    this.redraw();
  }

  /** Ends the polls that were not used since the last call. */
  sweep() {
    for (const [endpoint, poll] of this.#polls) {
      if (!poll.used) {
        poll.abort.abort();
        this.#polls.delete(endpoint);
      }
      poll.used = false;
    }
  }
}

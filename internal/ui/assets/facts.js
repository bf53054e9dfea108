// Ties a notice to the facts beside which it was first shown, so that it never contradicts newer ones.

/** @type {WeakMap<object, unknown>} */
const factsOf = new WeakMap();

/**
 * Reports whether a notice may still be shown. The facts are compared with ===, and are undefined while they load.
 * @type {(notice: object, facts: unknown) => boolean}
 */
export const holds = (notice, facts) => {
  if (factsOf.has(notice)) return factsOf.get(notice) === facts;
  if (facts !== undefined) factsOf.set(notice, facts);
  return true;
};

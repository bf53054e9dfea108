// Builds and reads the URLs of pages and of the API.

/**
 * Appends the parameters that are not empty.
 * @type {(path: string, params?: Params) => string}
 */
export const withQuery = (path, params = {}) => {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== "") query.set(name, String(value));
  }
  return query.size > 0 ? `${path}?${query.toString().replaceAll("%2F", "/")}` : path;
};

/** @type {(page: string, params?: Params) => string} */
export const href = (page, params) => withQuery(`#/${page}`, params);

export const route = () => {
  const [page = "", ...query] = location.hash.slice(2).split("?");
  return { page, params: Object.fromEntries(new URLSearchParams(query.join("?"))) };
};

// Calls the JSON API with the access token, or with the token of a session.

const TOKEN = "barnabas.token";

class ApiError extends Error {
  /** @param {Problem} problem */
  constructor(problem) {
    super(problem.message);
    this.problem = problem;
  }
}

/** @type {(error: unknown) => Problem} */
export const problemOf = (error) =>
  error instanceof ApiError
    ? error.problem
    : { message: error instanceof Error ? error.message : String(error), hint: "" };

/** @type {(token: string, remember: boolean) => void} */
export const storeToken = (token, remember) => (remember ? localStorage : sessionStorage).setItem(TOKEN, token);

export const forgetToken = () => {
  sessionStorage.removeItem(TOKEN);
  localStorage.removeItem(TOKEN);
};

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

/** @type {(path: string, init?: RequestInit) => Promise<Response>} */
const send = async (path, init) => {
  const headers = new Headers({ "Content-Type": "application/json" });
  const token = sessionStorage.getItem(TOKEN) ?? localStorage.getItem(TOKEN);
  if (token) headers.set("Authorization", `Bearer ${token}`);
  const unreachable = { message: "The UI server is unreachable.", hint: "Check that barnabas is still running." };
  const response = await fetch(`api/${path}`, { ...init, headers }).catch(() => {
    throw new ApiError(unreachable);
  });
  if (response.ok) return response;
  if (response.status === 401) dispatchEvent(new Event("unauthorized"));
  throw new ApiError({ ...(await response.json().catch(() => unreachable)), status: response.status });
};

/** @type {<K extends keyof Endpoints>(endpoint: K, params?: Params, signal?: AbortSignal) => Promise<Endpoints[K]>} */
export const get = async (endpoint, params, signal) => (await send(withQuery(endpoint, params), { signal })).json();

/** @type {(action: string, body: object) => Promise<{ message: string, warnings?: GrowthWarning[] }>} */
export const post = async (action, body) => (await send(action, { method: "POST", body: JSON.stringify(body) })).json();

/**
 * Returns the token of a new session.
 * @type {(user: string, password: string) => Promise<string>}
 */
export const logIn = async (user, password) =>
  (await (await send("login", { method: "POST", body: JSON.stringify({ user, password }) })).json()).token;

/** @type {(candidate: object) => Promise<{ compatible: boolean, reasons: string[] }>} */
export const checkSchema = async (candidate) =>
  (await send("check-schema", { method: "POST", body: JSON.stringify(candidate) })).json();

/** @type {(params: Params, filename: string) => Promise<void>} */
export const downloadValue = async (params, filename) => {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await (await send(withQuery("value", params))).blob());
  link.download = filename;
  link.click();
  URL.revokeObjectURL(link.href);
};

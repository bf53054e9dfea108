// The failure of a request, as the page shows it.

export class ApiError extends Error {
  /** @param {Problem} problem */
  constructor(problem) {
    super(problem.message);
    this.problem = problem;
  }
}

/** @type {Problem} */
export const UNREACHABLE = { message: "The UI server is unreachable.", hint: "Check that barnabas is still running." };

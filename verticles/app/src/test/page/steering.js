// Adds fields to the page's questions, so that a real model writes what a test needs.

/** @param {import("playwright-core").Request} request */
export const isQuestion = (request) => request.method() === "POST" && /\/kept-\w+$/.test(request.url());

/**
 * @param {import("playwright-core").Page} page
 * @param {() => object} fields
 */
export const steer = (page, fields) =>
  page.route("**/streams/*", (route, request) =>
    route.continue(isQuestion(request) ? { postData: { ...request.postDataJSON(), ...fields() } } : {}),
  );

/**
 * The same as a script for the page. Playwright's interception would answer preflights in the machines' place, and is only for Chromium.
 * @param {object} fields
 */
export const steeringScript = (fields) => `const send = window.fetch;
  window.fetch = (url, init) => send(url, init?.body && /kept-\\w+$/.test(url)
    ? { ...init, body: JSON.stringify({ ...JSON.parse(init.body), ...${JSON.stringify(fields)} }) } : init);`;

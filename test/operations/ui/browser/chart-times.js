// Prints, as JSON, the median load of a page until its charts are on the screen, for BenchmarkChartsOfAFullWeek.
import assert from "node:assert/strict";
import { browser, open, page, setting } from "./harness.js";

await page.addInitScript(() => {
  const observer = new MutationObserver(() => {
    if (!document.querySelector("[role=slider] .line[d^=M]")) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => console.info(performance.now()))); // after the paint
  });
  observer.observe(document, { childList: true, subtree: true });
});

const loads = [];
for (let i = 0; i < Number(setting("LOADS")); i++) {
  await page.goto("about:blank");
  const [message] = await Promise.all([
    page.waitForEvent("console", (m) => m.type() === "info"),
    open(setting("ROUTE")),
  ]);
  const requests = await page.evaluate(() =>
    performance
      .getEntriesByType("resource")
      .flatMap((entry) => (entry.name.includes("api/figures") ? entry.toJSON() : [])),
  );
  assert.equal(requests.length, 1);
  loads.push({ millis: Number(message.text()), requestMillis: requests[0].duration, bytes: requests[0].transferSize });
}
console.log(JSON.stringify(loads.toSorted((a, b) => a.millis - b.millis)[loads.length >> 1]));
await browser.close();

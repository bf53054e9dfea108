// The page of links, on the data of mirrors_test.go.
import { browser, checkLayout, follow, open, see, step } from "./harness.js";

await step("a paused link shows its lag", async () => {
  await open("topics");
  await follow("Mirrors");
  await see("tr", "orders", "Paused", "1,234");
  await checkLayout("mirrors");
});

await browser.close();

// Prints how long the download of the topic "large" takes in milliseconds, and the size of its file.
import { statSync } from "node:fs";
import { browser, open, page, press, see } from "./harness.js";

await open("topic?name=large&export=1");
await see("pre.export", "large");

const started = performance.now();
const [file] = await Promise.all([page.waitForEvent("download"), press("Download JSON Lines")]);
const { size } = statSync(await file.path());
console.log(performance.now() - started, size);

await browser.close();

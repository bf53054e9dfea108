// Fields as columns, on the topic shop.samples of records_test.go.
import assert from "node:assert/strict";
import { checkLayout, field, MARKUP, open, page, press, see, step } from "./harness.js";

export const pickColumns = () =>
  step("columns are picked by keyboard, stay in the URL, and keep every digit", async () => {
    await open("topic?name=shop.samples");
    await page.getByRole("button", { name: "Columns" }).press("Enter");
    for (const name of ["id", "customer.name", "items.sku", "a,b%"]) await field(name).press("Space");
    await field("Another field").fill("customer");
    await page.keyboard.press("Enter");
    await see("th", /^customer$/);

    await page.reload();
    await see("tr", "9007199254740993", MARKUP, `{"name":"${MARKUP}"}`);
    await see("tr", "18446744073709551615", '["A","B"]');
    assert.deepEqual(await page.locator("th.chosen").allInnerTexts(), [
      "Key",
      "id",
      "customer.name",
      "items.sku",
      "a,b%",
      "customer",
    ]);
    assert.equal(await field("a,b%").isChecked(), true);
    await checkLayout("columns");

    await press("Remove all");
    await page.locator("th.chosen").first().waitFor({ state: "detached" });
    await open("topic?name=shop.samples&record=0.0");
    await press("Copy value");
    await page.locator("[data-outcome=Copied]").waitFor();
    assert.match(await page.evaluate(() => navigator.clipboard.readText()), /^\{"id":9007199254740993,/);
  });

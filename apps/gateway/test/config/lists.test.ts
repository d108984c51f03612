// Every setting that is a list takes a list in the configuration file.
import { expect, it } from "vitest";
import { SETTINGS } from "../../src/config/settings/settings.ts";
import { fileKey, parseConfigFile } from "../../src/config/sources/gather.ts";

it.for(Object.values(SETTINGS).filter(({ value = "" }) => /,|LIST/.test(value)))("$flag takes a list", (setting) => {
  expect(Object.values(parseConfigFile(`${fileKey(setting)} = ["a", "b"]`, "file"))).toMatchObject([{ text: "a,b" }]);
});

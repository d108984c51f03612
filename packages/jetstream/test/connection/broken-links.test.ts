import { expect, it } from "vitest";
import { BrokenLinks } from "../../src/connection/broken-links.ts";

/** Servers are letters. A view begins with the server that was asked. `on` has the server of each connection. */
function run(links: BrokenLinks<number>, rounds: number, on: string, views: string, peer = "answers"): string[] {
  const round = {
    views: new Map(views.split(" ").map((view) => [view.charAt(0), [...view]])),
    connections: new Map([...on].entries()),
    hasSilentPeer: peer === "silent",
  };
  return Array.from({ length: rounds }, () =>
    links
      .decide(round)
      .map((at) => on[at])
      .join(""),
  );
}

it.for([
  ["all is well", "abc", "abc bac cab", "answers", ""],
  ["a peer is silent, but no server", "a", "abc", "silent", ""],
  ["a server is down", "ab", "ab ba", "answers", ""],
  ["a server is cut off from all others", "ac", "ab ba c", "answers", ""],
  ["the own server has no majority", "a", "a", "silent", ""],
  ["the own server does not answer", "a", "bac", "silent", ""],
  ["a peer and a server are silent", "aa", "ab", "silent", "aa"],
  ["a third server hears the silent one", "a", "ab bac", "answers", "a"],
  ["both ends are in use", "abc", "ab bac cb", "answers", "ac"],
  ["the own server hears all others", "b", "ab bac cb", "silent", ""],
  ["one link of five servers is broken", "abe", "abcd bacde ebcd", "answers", "ae"],
  ["one of five servers is down, and a link is broken", "ab", "abc bacd", "answers", "a"],
] as const)("%s: connections on %s, views %s, the peer %s: leaves '%s'", ([, on, views, peer, left]) => {
  const moves = run(new BrokenLinks(3), 50, on, views, peer);
  expect(moves.slice(0, 3)).toEqual(["", "", left]);
  expect(new Set(moves)).toEqual(new Set(["", left]));
});

it.for([
  ["ab bac cb", 3, ["a", "c"]],
  ["abc bac cab", 2, []],
] as const)("after a suspicion on the third server, asks for the views %s in %i rounds", ([views, count, ends]) => {
  const links = new BrokenLinks<number>(3);
  links.suspect();
  const asked = Array.from({ length: 10 }, () => {
    const { needsAllViews } = links;
    expect(run(links, 1, "b", needsAllViews ? views : "bac")).toEqual([""]);
    return needsAllViews;
  });
  expect(asked.filter(Boolean)).toHaveLength(count);
  expect(links.ends).toEqual(ends);
});

it("stays while a restarted server opens its routes", () => {
  const links = new BrokenLinks<number>(3);
  for (let restart = 0; restart < 3; restart++)
    expect(["ab ba", "ab bac", "abc bac"].flatMap((views) => run(links, 2, "a", views)).join("")).toBe("");
});

it("leaves the link's other end without new evidence, and then stays", () => {
  const links = new BrokenLinks<number>(3);
  run(links, 1, "a", "abc");
  run(links, 3, "a", "ab", "silent");
  expect(run(links, 2, "c", "cb")).toEqual(["", "c"]);
  expect(run(links, 50, "b", "bac", "silent").join("")).toBe("");
  expect(links.strandedOn).toEqual([]);
});

it.for([
  ["the link is repaired", 1, "a", "abc"],
  ["it has moved", 1, "b", "bac"],
  ["the peer answers again", 12, "a", "ab"],
] as const)("a connection that cannot move backs off, and is stranded until %s", ([, rounds, on, views]) => {
  const links = new BrokenLinks<number>(3);
  const moves = run(links, 200, "a", "ab", "silent").flatMap((left, round) => (left === "" ? [] : round));
  expect(moves).toEqual([2, 4, 6, 8, 12, 20, 36, 68, 128, 188]);
  expect(links.strandedOn).toEqual(["a"]);
  run(links, rounds, on, views);
  expect(links.strandedOn).toEqual([]);
});

it.for([
  ["abc", 0],
  ["ab", 6],
] as const)("with the view %s, asks all servers in %i of 60 rounds", ([views, count]) => {
  const links = new BrokenLinks<number>(3);
  const needs = Array.from({ length: 60 }, () => run(links, 1, "a", views) && links.needsAllViews);
  expect(needs.filter(Boolean)).toHaveLength(count);
});

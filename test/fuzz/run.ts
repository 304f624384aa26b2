// `./weft test fuzz --seed N --minutes M TARGET`: fuzzes the parsers in turns, each round with the next seed.
import { randomInt } from "node:crypto";
import { fuzz } from "./fuzz.ts";
import { targets } from "./targets.ts";

const print = (line: string) => void process.stdout.write(`${line}\n`);
const runs = 200;

async function main([seed, minutes, name]: readonly string[]): Promise<number> {
  const chosen = targets.filter((target) => !name || target.name === name);
  if (chosen.length === 0) {
    process.stderr.write(`no target "${name}": expected ${targets.map((target) => target.name).join(", ")}\n`);
    return 2;
  }
  const first = Number(seed || randomInt(1_000_000));
  print(`./weft test fuzz --seed ${first} --minutes ${minutes || 5} ${name ?? ""}`.trim());
  const end = performance.now() + Number(minutes || 5) * 60_000;
  const sound = new Set(chosen);
  let rounds = 0;
  do {
    for (const target of sound) {
      const failure = await fuzz(target, { seed: first + rounds, runs });
      if (failure === undefined) continue;
      sound.delete(target);
      print(`not-ok  ${target.name}\n${failure.replace(/^/gm, "      | ")}`);
    }
    rounds += 1;
  } while (sound.size > 0 && performance.now() < end);
  for (const target of sound) print(`ok      ${target.name}: ${rounds * runs} inputs`);
  print(`\n${sound.size} passed, ${chosen.length - sound.size} failed, 0 skipped`);
  return sound.size === chosen.length ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));

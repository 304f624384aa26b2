import { shell } from "../../base/foreign-text.ts";
import { Command, Empty, State } from "./components.tsx";
import { FlowLine, type Row } from "./flow-line.tsx";
import { plural, rate } from "./format.ts";
import { compare, connectionsWith, type End, type Line, linesOf, outside } from "./lines.ts";
import { linkTo } from "./route.ts";
import type { Index } from "./state.ts";

/** With more members than this, only those are shown that have connections. */
const shownAnyway = 24;

/**
 * Shows who talks to whom, with the callers on the left and those who are called on the right. With a name, only the
 * lines of that member are shown.
 */
export function Picture({ index, name }: { readonly index: Index; readonly name: string }) {
  const all = linesOf(index);
  const only = index.members.find((member) => member.name === name);
  const lines = name === "" ? all : all.filter(({ from, to }) => from.name === name || to.name === name);
  return (
    <>
      {name !== "" && (
        <nav class="up">
          <a href={linkTo("traffic")}>All traffic</a>
        </nav>
      )}
      <h1>{name === "" ? "Who talks to whom" : `Who talks to ${name}`}</h1>
      {only !== undefined && (
        <p class="note">
          <a class="link" href={linkTo(only.page, only.name)}>
            More about {only.name}
          </a>
        </p>
      )}
      {lines.length === 0 ? (
        <Silence index={index} />
      ) : (
        <>
          <Loom lines={lines} index={index} isWhole={name === ""} />
          <Lines lines={lines} index={index} />
        </>
      )}
    </>
  );
}

function Silence({ index }: { readonly index: Index }) {
  if (index.traffic.isKnown) return <Empty>Nobody talks by TCP at the moment.</Empty>;
  return (
    <Empty>{index.world.host?.engine === "weft" ? "Listening…" : "Only Weft nodes tell who talks to whom."}</Empty>
  );
}

interface Drawn {
  readonly lines: readonly Line[];
  readonly index: Index;
}

/** Draws the lines. The members are sorted by name, so that nothing moves when somebody begins or stops talking. */
function Loom({ lines, index, isWhole }: Drawn & { readonly isWhole: boolean }) {
  const talking = (which: "from" | "to") => new Map(lines.map((line) => [line[which].key, line[which]]));
  const quiet: readonly End[] = isWhole && index.members.length <= shownAnyway ? index.members : [];
  const column = (which: "from" | "to") => {
    const ends = new Map([...quiet.map((end) => [end.key, end] as const), ...talking(which)]);
    return [...ends.values()].sort(compare);
  };
  const [callers, called] = [column("from"), column("to")];
  const rows = Math.max(callers.length, called.length);
  const place = (ends: readonly End[], { key }: End): Row => ({
    at: ends.findIndex((end) => end.key === key),
    of: rows,
  });
  const busiest = Math.max(...lines.map((line) => line.rate), 1);
  return (
    <div
      class="loom"
      style={{ "--rows": rows }}
      onPointerOver={emphasize}
      onPointerLeave={emphasize}
      onFocusIn={emphasize}
      onFocusOut={emphasize}
    >
      <Names title="Callers" ends={callers} active={talking("from")} />
      <svg viewBox={`0 0 100 ${rows * 10}`} preserveAspectRatio="none" aria-hidden="true">
        {lines.map((line) => (
          <FlowLine
            key={line.key}
            line={line}
            from={place(callers, line.from)}
            to={place(called, line.to)}
            hue={index.hues.get(line.from.key)}
            part={line.rate / busiest}
          />
        ))}
      </svg>
      <Names title="Called" ends={called} active={talking("to")} />
    </div>
  );
}

interface Column {
  readonly title: string;
  readonly ends: readonly End[];
  readonly active: ReadonlyMap<string, End>;
}

function Names({ title, ends, active }: Column) {
  return (
    <div class="side">
      <h2>{title}</h2>
      <ul>
        {ends.map((end) => (
          <li key={end.key} class={active.has(end.key) ? "" : "silent"}>
            {active.has(end.key) ? (
              <a href={linkTo("traffic", end.name)} data-end={end.key}>
                {end.name}
              </a>
            ) : (
              end.name
            )}
          </li>
        ))}
      </ul>
    </div>
  );
}

/** Emphasizes the lines of the name under the pointer or with the keyboard focus, without drawing the page again. */
function emphasize({ type, target, currentTarget }: Event): void {
  if (!(currentTarget instanceof HTMLElement)) return;
  const isOver = type === "pointerover" || type === "focusin";
  const end =
    isOver && target instanceof Element ? target.closest<HTMLElement>("[data-end]")?.dataset["end"] : undefined;
  for (const path of currentTarget.querySelectorAll<SVGPathElement>("path")) {
    const isMeant = end === undefined || path.dataset["from"] === end || path.dataset["to"] === end;
    path.classList.toggle("dim", !isMeant);
  }
}

function Lines({ lines, index }: Drawn) {
  const refused = (line: Line) => connectionsWith(line, "refused");
  const busy = [...lines].sort(
    (a, b) => refused(b) - refused(a) || b.silent - a.silent || b.rate - a.rate || b.open + b.ended - a.open - a.ended,
  );
  return (
    <table class="list">
      <thead>
        <tr>
          <th>Who calls whom</th>
          <th>Port</th>
          <th class="number">Traffic</th>
          <th class="number">Open</th>
          <th class="number">Ended in the last minute</th>
        </tr>
      </thead>
      <tbody>
        {busy.map((line) => (
          <tr key={line.key}>
            <th scope="row">
              <Name end={line.from} /> <span class="unseen">calls</span>
              <span aria-hidden="true">→</span> <Name end={line.to} />
              {line.silent > 0 && <NoAnswer line={line} index={index} />}
              <Refusals line={line} verdict="refused" />
              <Refusals line={line} verdict="audited" />
            </th>
            <td class="quiet">{line.ports.slice(0, shownPorts).join(", ")}</td>
            <td class={`number flow ${line.rate === 0 ? "still" : ""}`}>{line.rate === 0 ? "–" : rate(line.rate)}</td>
            <td class="number" data-name="open">
              {line.open}
            </td>
            <td class="number" data-name="ended">
              {line.ended}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

const shownPorts = 4;

function Name({ end }: { readonly end: End }) {
  return end.page === undefined ? <span>{end.name}</span> : <a href={linkTo(end.page, end.name)}>{end.name}</a>;
}

/** The name by which `weft doctor` finds it. Containers of different hosts may have the same one. */
function askedAs({ page, key, name }: End): string {
  return page === "containers" ? key.slice(0, 12) : name;
}

function Refusals({ line, verdict }: { readonly line: Line; readonly verdict: "refused" | "audited" }) {
  const count = connectionsWith(line, verdict);
  if (count === 0) return null;
  const named = line.from === outside ? line.to : line.from;
  return (
    <div class="unanswered" data-name={verdict}>
      <State tone={verdict === "refused" ? "trouble" : "warning"}>
        {plural(count, "call")} {verdict === "refused" ? "refused by policy" : "that policy would refuse"}
      </State>
      {verdict === "refused" && named !== outside && <Command text={shell`weft flows --refused ${named.name}`} />}
    </div>
  );
}

function NoAnswer({ line: { from, to, silent, ports }, index }: { readonly line: Line; readonly index: Index }) {
  const isKnown = from !== outside && to !== outside && index.world.host?.engine === "weft";
  return (
    <div class="unanswered">
      <State tone="trouble">{plural(silent, "connection")} without an answer</State>
      {isKnown && <Command text={shell`weft doctor ${askedAs(from)} ${askedAs(to)} --port ${ports[0] ?? "PORT"}`} />}
    </div>
  );
}

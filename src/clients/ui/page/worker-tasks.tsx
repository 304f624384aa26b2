import { shortName } from "../../../lib/base/task-name.ts";
import { Empty, Image, State, TableHead } from "./components.tsx";
import { containerTone } from "./containers.tsx";
import { NetworkLinks } from "./network-links.tsx";
import { linkTo } from "./route.ts";
import type { Index, WorkerTask } from "./state.ts";

/** A worker's page of all services, or of the one with this name. */
export function WorkerServices({ name, index }: { readonly name: string; readonly index: Index }) {
  return (
    <>
      <h1>{name || "Services"}</h1>
      <WorkerTasks
        all={index.workerTasks.filter(({ service }) => name === "" || service.name === name)}
        index={index}
      />
    </>
  );
}

export function WorkerTasks({ all, index }: { readonly all: readonly WorkerTask[]; readonly index: Index }) {
  return (
    <>
      <p class="note">
        This node is a worker, and knows only its own tasks. A manager's dashboard shows the whole swarm.
      </p>
      {all.length === 0 ? (
        <Empty>None run here.</Empty>
      ) : (
        <table class="list">
          <TableHead columns={["Task", "State", "Image", "Address", "Networks"]} />
          <tbody>
            {all.map((task) => (
              <tr key={task.id}>
                <th scope="row">
                  <a href={linkTo("services", task.service.name)}>{shortName(task.name)}</a>
                </th>
                <td>
                  <State tone={containerTone(task)}>{task.status}</State>
                </td>
                <td>
                  <Image name={task.image} />
                </td>
                <td>
                  {task.networks.map(({ network, address }) => (
                    <code key={network}>{address}</code>
                  ))}
                </td>
                <td class="wide">
                  <NetworkLinks ids={task.networks.map(({ network }) => network)} index={index} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}

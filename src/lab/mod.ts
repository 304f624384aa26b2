/**
 * Hosts in network namespaces, each with its own weftd: the lab, the demo, and weftd on this host (`weft up`). The
 * daemon never imports this room.
 */
export { demo } from "./demo.ts";
export { demoClusterStore } from "./demo-cluster-store.ts";
export { demoHttp } from "./demo-http.ts";
export { host as hostPlaces, hostDown, hostRestart, hostStatus, hostUp, requirePrograms } from "./host.ts";
export { labDown, labEnv, labStatus, labUp, startHost } from "./lab.ts";
export { type Lab, type LabHost, labHost, openLabPaths, type Say } from "./model.ts";
export { powerOff, powerOn } from "./power.ts";
export { isAnswering, run, startDetached, stopProcess } from "./process.ts";
export { unmountBelow } from "./remains.ts";
export { isService } from "./service.ts";
export { toolboxArchive } from "./toolbox.ts";

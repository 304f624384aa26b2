import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { create, equals } from "@bufbuild/protobuf";
import { type Timestamp, timestampFromDate } from "@bufbuild/protobuf/wkt";
import * as fc from "fast-check";
import {
  ConfigSchema,
  type Endpoint,
  EndpointSchema,
  MetaSchema,
  type Network,
  NetworkSchema,
  SecretSchema,
  type Service,
  ServiceSchema,
  type Task,
  TaskSchema,
} from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { ServiceSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { configJson, secretJson } from "../shapes/secret.ts";
import { serviceJson, serviceSpecJson, serviceStatus } from "../shapes/service.ts";
import { withDefaults } from "../shapes/service-defaults.ts";
import { stateOf, taskJson } from "../shapes/task.ts";
import { parseConfigSpec, parseSecretSpec } from "./secret.ts";
import { parseServiceSpec } from "./service.ts";

// These answers were recorded from dockerd 28.5.2. Ours must be the same, even byte for byte where the order of fields
// is Docker's too.

// biome-ignore lint/suspicious/noExplicitAny: JSON that was recorded, read by tests alone.
type Recorded = any;

const recorded = JSON.parse(
  await readFile(new URL("../testdata/dockerd-28-swarm.json", import.meta.url), "utf8"),
) as Recorded;

for (const [name, { service, withDefaults: defaults }] of Object.entries<Recorded>(recorded.services)) {
  test(`the service ${name} is shown as dockerd 28 shows it`, () => {
    const message = messageOf(service);
    assert.equal(JSON.stringify(serviceJson(message)), JSON.stringify(service));
    if (defaults !== undefined) assert.deepEqual(plain(serviceJson(withDefaults(message)))["Spec"], defaults);
  });
}

test("tasks, secrets and configs are shown as dockerd 28 shows them", () => {
  for (const task of recorded.tasks) assert.equal(JSON.stringify(taskJson(taskOf(task))), JSON.stringify(task));
  for (const secret of recorded.secrets) {
    const message = create(SecretSchema, {
      ...objectOf(secret),
      spec: parseSecretSpec({ ...secret.Spec, Data: "eA==" }),
    });
    assert.equal(JSON.stringify(secretJson(message)), JSON.stringify(secret));
  }
  for (const config of recorded.configs) {
    const message = create(ConfigSchema, { ...objectOf(config), spec: parseConfigSpec(config.Spec) });
    assert.equal(JSON.stringify(configJson(message)), JSON.stringify(config));
  }
});

const word = fc.stringMatching(/^[a-z0-9/_.-]{1,12}$/);
const words = fc.array(word, { maxLength: 3 });
const map = fc.dictionary(word, word, { maxKeys: 3 });
const nanoseconds = fc.integer({ min: 0, max: 1e13 });
const count = fc.integer({ min: 0, max: 1e9 });
const size = fc.integer({ min: 0, max: 2 ** 40 });
const one = (...values: readonly string[]) => fc.constantFrom(...values);
/** Generates bodies in which every field may be missing or null. */
const body = (fields: Readonly<Record<string, fc.Arbitrary<unknown>>>) =>
  fc.record(Object.fromEntries(Object.entries(fields).map(([name, arbitrary]) => [name, fc.option(arbitrary)])), {
    requiredKeys: [],
  });
const list = (item: fc.Arbitrary<unknown>) => fc.array(item, { maxLength: 2 });
const file = fc.record({ Name: word, UID: word, GID: word, Mode: fc.integer({ min: 0, max: 0o7777 }) });
const update = body({
  Parallelism: count,
  Delay: nanoseconds,
  FailureAction: one("pause", "continue", "rollback"),
  Monitor: nanoseconds,
  MaxFailureRatio: fc.double({ min: 0, max: 1, noNaN: true }),
  Order: one("stop-first", "start-first"),
});
const mount = body({
  Type: one("bind", "volume", "tmpfs"),
  Source: word,
  Target: word,
  ReadOnly: fc.boolean(),
  Consistency: one("default", "consistent", "cached", "delegated"),
  BindOptions: body({
    Propagation: one("rprivate", "private", "rshared", "shared", "rslave", "slave"),
    NonRecursive: fc.boolean(),
    CreateMountpoint: fc.boolean(),
    ReadOnlyNonRecursive: fc.boolean(),
    ReadOnlyForceRecursive: fc.boolean(),
  }),
  VolumeOptions: body({
    NoCopy: fc.boolean(),
    Labels: map,
    Subpath: word,
    DriverConfig: body({ Name: word, Options: map }),
  }),
  TmpfsOptions: body({ SizeBytes: size, Mode: count, Options: list(fc.array(word, { minLength: 1, maxLength: 2 })) }),
});
const container = body({
  Image: word,
  Labels: map,
  Command: words,
  Args: words,
  Hostname: word,
  Env: words,
  Dir: word,
  User: word,
  Groups: words,
  Privileges: body({
    CredentialSpec: fc.oneof(fc.record({ Config: word }), fc.record({ File: word }), fc.record({ Registry: word })),
    SELinuxContext: body({ Disable: fc.boolean(), User: word, Role: word, Type: word, Level: word }),
    Seccomp: body({ Mode: one("default", "unconfined", "custom"), Profile: fc.constant("e30=") }),
    AppArmor: body({ Mode: one("default", "disabled") }),
    NoNewPrivileges: fc.boolean(),
  }),
  Init: fc.boolean(),
  StopSignal: word,
  TTY: fc.boolean(),
  OpenStdin: fc.boolean(),
  ReadOnly: fc.boolean(),
  Mounts: list(mount),
  StopGracePeriod: nanoseconds,
  Healthcheck: body({
    Test: words,
    Interval: nanoseconds,
    Timeout: nanoseconds,
    StartPeriod: nanoseconds,
    StartInterval: nanoseconds,
    Retries: fc.nat({ max: 100 }),
  }),
  Hosts: words,
  DNSConfig: body({ Nameservers: words, Search: words, Options: words }),
  Secrets: list(fc.record({ File: fc.option(file), SecretID: word, SecretName: word })),
  Configs: list(
    fc.oneof(
      fc.record({ File: file, ConfigID: word, ConfigName: word }),
      fc.record({ Runtime: fc.constant({}), ConfigID: word, ConfigName: word }),
    ),
  ),
  Isolation: one("default"),
  Sysctls: map,
  CapabilityAdd: words,
  CapabilityDrop: words,
  Ulimits: list(body({ Name: word, Soft: size, Hard: size })),
  OomScoreAdj: fc.integer({ min: -1000, max: 1000 }),
});
const generic = fc.oneof(
  body({ NamedResourceSpec: body({ Kind: word, Value: word }) }),
  body({ DiscreteResourceSpec: body({ Kind: word, Value: size }) }),
);
const task = fc
  .tuple(
    container,
    body({
      Resources: body({
        Limits: body({ NanoCPUs: size, MemoryBytes: size, Pids: count }),
        Reservations: body({ NanoCPUs: size, MemoryBytes: size, GenericResources: list(generic) }),
        SwapBytes: size,
        MemorySwappiness: fc.nat({ max: 100 }),
      }),
      RestartPolicy: body({
        Condition: one("none", "on-failure", "any"),
        Delay: nanoseconds,
        MaxAttempts: count,
        Window: nanoseconds,
      }),
      Placement: body({
        Constraints: words,
        Preferences: list(body({ Spread: body({ SpreadDescriptor: word }) })),
        MaxReplicas: count,
        Platforms: list(body({ Architecture: word, OS: word })),
      }),
      Networks: list(body({ Target: word, Aliases: words, DriverOpts: map })),
      LogDriver: body({ Name: word, Options: map }),
      ForceUpdate: count,
      Runtime: one("container"),
    }),
  )
  .map(([ContainerSpec, rest]) => ({ ContainerSpec, ...rest }));
const mode = fc.oneof(
  fc.constant({}),
  fc.record({ Replicated: body({ Replicas: count }) }),
  fc.record({ Global: fc.constant({}) }),
  fc.record({ ReplicatedJob: body({ MaxConcurrent: count, TotalCompletions: count }) }),
  fc.record({ GlobalJob: fc.constant({}) }),
);
const port = body({
  Name: word,
  Protocol: one("tcp", "udp", "sctp"),
  TargetPort: fc.integer({ min: 0, max: 65_535 }),
  PublishedPort: fc.integer({ min: 0, max: 65_535 }),
  PublishMode: one("ingress", "host"),
});
const service = fc
  .tuple(
    task,
    body({
      Name: word,
      Labels: map,
      Mode: mode,
      UpdateConfig: update,
      RollbackConfig: update,
      EndpointSpec: body({ Mode: one("vip", "dnsrr"), Ports: list(port) }),
    }),
  )
  .map(([TaskTemplate, rest]) => ({ ...rest, TaskTemplate }));

test("what is shown of a service can be sent back as it is", async () => {
  await fc.assert(
    fc.property(service, (json) => {
      const spec = parseServiceSpec(json);
      const shown = plain(serviceSpecJson(spec));
      assert.ok(equals(ServiceSpecSchema, parseServiceSpec(shown), spec), JSON.stringify(shown));
    }),
    { numRuns: 300 },
  );
});

// The messages were recorded from dockerd 28.5.2, unless a comment says something else.
const image = { Image: "toolbox" };
const withContainer = (fields: object) => ({ TaskTemplate: { ContainerSpec: { ...image, ...fields } } });
const withTask = (fields: object) => ({ TaskTemplate: { ContainerSpec: image, ...fields } });
const withService = (fields: object) => ({ ...withContainer({}), ...fields });
for (const [what, json, message] of [
  ["nothing", {}, "mismatched Runtime and *Spec fields"],
  ["two modes", withService({ Mode: { Replicated: {}, Global: {} } }), "must specify only one service mode"],
  ["a condition", withTask({ RestartPolicy: { Condition: "foo" } }), 'invalid RestartCondition: "foo"'],
  ["a kind of mount", withContainer({ Mounts: [{ Type: "zzz" }] }), 'invalid MountType: "zzz"'],
  [
    "a propagation",
    withContainer({ Mounts: [{ Type: "bind", BindOptions: { Propagation: "zz" } }] }),
    'invalid MountPropagation: "zz"',
  ],
  ["a failure action", withService({ UpdateConfig: { FailureAction: "zz" } }), "unrecognized update failure action zz"],
  ["an order", withService({ UpdateConfig: { Order: "zz" } }), "unrecognized update order zz"],
  ["a mode of names", withService({ EndpointSpec: { Mode: "zz" } }), 'invalid resolution mode: "zz"'],
  ["a runtime", withTask({ Runtime: "zz" }), "unsupported runtime"],
  ["an attachment", withTask({ Runtime: "attachment" }), "unsupported runtime"],
  [
    "two credentials",
    withContainer({ Privileges: { CredentialSpec: { File: "a", Registry: "b" } } }),
    'invalid CredentialSpec: cannot specify both "file" and "registry" credential specs',
  ],
  [
    "no credentials",
    withContainer({ Privileges: { CredentialSpec: {} } }),
    'invalid CredentialSpec: must either provide "file", "registry", or "config" for credential spec',
  ],
  [
    "a config without target",
    withContainer({ Configs: [{ ConfigName: "c" }] }),
    "invalid Config: either File or Runtime should be set",
  ],
  [
    "a config with two targets",
    withContainer({ Configs: [{ File: {}, Runtime: {} }] }),
    "invalid Config: cannot specify both File and Runtime",
  ],
  // These messages are ours: Docker replaces such values by the first word that it knows.
  ["a protocol", withService({ EndpointSpec: { Ports: [{ Protocol: "zz" }] } }), 'invalid protocol: "zz"'],
  ["a publish mode", withService({ EndpointSpec: { Ports: [{ PublishMode: "zz" }] } }), 'invalid publish mode: "zz"'],
  ["an isolation", withContainer({ Isolation: "hyperv" }), "invalid isolation (hyperv): linux only supports 'default'"],
  ["a seccomp mode", withContainer({ Privileges: { Seccomp: { Mode: "zz" } } }), 'invalid seccomp mode: "zz"'],
  ["an AppArmor mode", withContainer({ Privileges: { AppArmor: { Mode: "zz" } } }), 'invalid AppArmor mode: "zz"'],
  [
    "a port",
    withService({ EndpointSpec: { Ports: [{ TargetPort: 70_000 }] } }),
    "invalid port number 70000: must be at most 65535",
  ],
  // These messages are ours too, for what this version does not have.
  [
    "a plugin",
    { TaskTemplate: { Runtime: "plugin", PluginSpec: {} } },
    "services of plugins are not supported by this version of weftd",
  ],
  [
    "a cluster volume",
    withContainer({ Mounts: [{ Type: "cluster" }] }),
    "mounts of type cluster are not supported by this version of weftd",
  ],
] as const) {
  test(`a service with ${what} that cannot be is refused`, () => {
    assert.throws(() => parseServiceSpec({ Name: "s", ...json }), { message });
  });
}

test("a service's mode in small letters, as the Python library writes it, is that mode", () => {
  const task = { ContainerSpec: { Image: "toolbox" } };
  const modeOf = (Mode: unknown) => parseServiceSpec({ Name: "a", TaskTemplate: task, Mode }).mode;
  assert.equal(modeOf({ global: {} }).case, "global");
  const replicated = modeOf({ replicated: { Replicas: 3 } });
  assert.equal(replicated.case === "replicated" && replicated.value.replicas, 3n);
});

test("a secret's data is base64, or says where it is not", () => {
  assert.equal(Buffer.from(parseSecretSpec({ Name: "s", Data: "aGV\nsbG8=" }).data).toString(), "hello");
  for (const [data, at] of [
    ["%%%", 0],
    ["aGVsbG8", 7],
  ] as const) {
    assert.throws(() => parseSecretSpec({ Data: data }), {
      message: `invalid JSON: json: cannot unmarshal string into Go struct field SecretSpec.Data of type []uint8: illegal base64 data at input byte ${at}`,
    });
  }
  assert.throws(() => parseSecretSpec({ Driver: { Name: "vault" } }), /secret drivers are not supported/);
});

test("the replicas of a service that is listed are counted by its mode", () => {
  const tasks = (...states: readonly (readonly [TaskState, TaskState, number?])[]) =>
    states.map(([state, desiredState, iteration]) =>
      create(TaskSchema, {
        status: { state },
        desiredState,
        ...(iteration === undefined ? {} : { jobIteration: { index: BigInt(iteration) } }),
      }),
    );
  const { RUNNING, SHUTDOWN, COMPLETE, STARTING } = TaskState;
  const status = (modeBody: object, all: readonly Task[], iteration?: number) => {
    const spec = parseServiceSpec(withService({ Mode: modeBody }));
    const jobStatus = iteration === undefined ? {} : { jobStatus: { jobIteration: { index: BigInt(iteration) } } };
    return Object.values(
      serviceStatus(create(ServiceSchema, { spec, ...jobStatus }), { tasks: all, lostNodes: new Set(["lost"]) }),
    );
  };
  const some = tasks([RUNNING, RUNNING], [STARTING, RUNNING], [SHUTDOWN, SHUTDOWN]);
  assert.deepEqual(status({ Replicated: { Replicas: 3 } }, some), [1, 3, 0]);
  assert.deepEqual(status({ Global: {} }, some), [1, 2, 0]);
  // A task that is being stopped still runs. The last report from a node that is down may be outdated, so its task does
  // not count.
  const [stopping, silent] = tasks([RUNNING, SHUTDOWN], [RUNNING, SHUTDOWN]) as [Task, Task];
  assert.deepEqual(status({ Replicated: { Replicas: 3 } }, [stopping, { ...silent, nodeId: "lost" }]), [1, 3, 0]);
  const jobs = tasks([COMPLETE, COMPLETE, 1], [RUNNING, COMPLETE, 1], [COMPLETE, COMPLETE, 0]);
  assert.deepEqual(status({ ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 5 } }, jobs, 1), [1, 2, 1]);
  assert.deepEqual(status({ GlobalJob: {} }, jobs, 1), [1, 1, 1]);
});

function plain(value: unknown): Recorded {
  return JSON.parse(JSON.stringify(value));
}

function stampOf(text: string): Timestamp {
  const [, fraction = ""] = /\.(\d+)Z$/.exec(text) ?? [];
  return { ...timestampFromDate(new Date(text)), nanos: Number(fraction.padEnd(9, "0")) };
}

function objectOf(json: Recorded) {
  const meta = create(MetaSchema, {
    version: { index: BigInt(json.Version.Index) },
    createdAt: stampOf(json.CreatedAt),
    updatedAt: stampOf(json.UpdatedAt),
  });
  return { id: json.ID as string, meta };
}

function endpointOf(json: Recorded): Endpoint | undefined {
  if (Object.keys(json.Spec).length === 0) return undefined;
  const { endpoint: spec } = parseServiceSpec({ ...withContainer({}), EndpointSpec: json.Spec });
  const { endpoint: ports } = parseServiceSpec({ ...withContainer({}), EndpointSpec: { Ports: json.Ports } });
  const virtualIps = json.VirtualIPs.map((ip: Recorded) => ({ networkId: ip.NetworkID, addr: ip.Addr }));
  return create(EndpointSchema, { ...(spec === undefined ? {} : { spec }), ports: ports?.ports ?? [], virtualIps });
}

function messageOf(json: Recorded): Service {
  const endpoint = endpointOf(json.Endpoint);
  const { UpdateStatus: status, JobStatus: job, PreviousSpec: previous } = json;
  return create(ServiceSchema, {
    ...objectOf(json),
    spec: parseServiceSpec(json.Spec),
    ...(previous === undefined ? {} : { previousSpec: parseServiceSpec(previous) }),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(status === undefined
      ? {}
      : { updateStatus: { state: 1, startedAt: stampOf(status.StartedAt), message: status.Message } }),
    ...(job === undefined ? {} : { jobStatus: { jobIteration: {}, lastExecution: stampOf(job.LastExecution) } }),
  });
}

function taskOf(json: Recorded): Task {
  const { Status: status } = json;
  const { task: spec } = parseServiceSpec({ TaskTemplate: json.Spec });
  const ran = status.ContainerStatus;
  return create(TaskSchema, {
    ...objectOf(json),
    ...(spec === undefined ? {} : { spec }),
    serviceId: json.ServiceID,
    slot: BigInt(json.Slot ?? 0) + (json.JobIteration === undefined ? 0n : 1n),
    nodeId: json.NodeID ?? "",
    status: {
      timestamp: stampOf(status.Timestamp),
      state: stateOf(status.State) ?? TaskState.NEW,
      message: status.Message,
      err: status.Err ?? "",
      ...(ran === undefined
        ? {}
        : {
            runtimeStatus: {
              case: "container",
              value: { containerId: ran.ContainerID, pid: ran.PID, exitCode: ran.ExitCode },
            },
          }),
    },
    desiredState: stateOf(json.DesiredState) ?? TaskState.NEW,
    ...(json.JobIteration === undefined ? {} : { jobIteration: {} }),
    networks: (json.NetworksAttachments ?? []).map((attached: Recorded) => ({
      network: networkOf(attached.Network),
      addresses: attached.Addresses,
    })),
  });
}

function networkOf(json: Recorded): Network {
  const driver = (given: Recorded) => ({ name: given.Name ?? "", options: given.Options ?? {} });
  const ipam = (given: Recorded) => ({
    driver: driver(given.Driver),
    configs: (given.Configs ?? []).map((one: Recorded) => ({ subnet: one.Subnet, gateway: one.Gateway })),
  });
  return create(NetworkSchema, {
    ...objectOf(json),
    spec: {
      annotations: { name: json.Spec.Name },
      driverConfig: driver(json.Spec.DriverConfiguration),
      attachable: json.Spec.Attachable ?? false,
      ingress: json.Spec.Ingress ?? false,
      ipam: ipam(json.Spec.IPAMOptions),
    },
    driverState: driver(json.DriverState),
    ipam: ipam(json.IPAMOptions),
  });
}

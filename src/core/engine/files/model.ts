import type { ErrorCode } from "../../../lib/base/errors.ts";
import type { MountPoint } from "../model.ts";
import type { SnapshotMount } from "../runtime-spec/rootfs.ts";

/** The content of the `X-Docker-Container-Path-Stat` header. */
export interface PathStat {
  readonly name: string;
  readonly sizeBytes: number;
  /** Go's `os.FileMode`: type and permissions in one number. */
  readonly mode: number;
  /** The time in RFC 3339. */
  readonly mtime: string;
  /** For a symbolic link: its target as an absolute path in the container. */
  readonly linkTarget: string;
}

export interface FileChange {
  readonly path: string;
  readonly kind: "modified" | "added" | "deleted";
}

/** A directory or file of the host that must be mounted to see a stopped container's files. */
export interface ViewMount {
  readonly source: string;
  readonly destination: string;
  readonly readonly: boolean;
  /** With `top`, the mounts below a read-only source stay writable. */
  readonly readonlyDepth?: MountPoint["readonlyDepth"] | undefined;
}

/** How the helper gets access to the container's files. */
export type View =
  /** The container's own mount namespace, given as a descriptor. */
  | { readonly kind: "running" }
  | {
      readonly kind: "stopped";
      readonly rootfs: readonly SnapshotMount[];
      readonly mounts: readonly ViewMount[];
      readonly isReadonly: boolean;
    };

/** The arguments of mount(2). */
export interface MountCall {
  readonly type: string;
  readonly source: string;
  readonly flags: number;
  readonly data: string;
  /** The flags of a second call that sets the propagation; 0: no such call. */
  readonly propagation: number;
}

/** The image with content that one user of a volume has. */
export interface ContentUse {
  readonly image: string;
  readonly user: string;
}

export interface ContentRequest extends ContentUse {
  /** Whether the task belongs to the deployment that was given `--overwrite` for this image. */
  readonly canOverwrite: boolean;
}

export type ContentOutcome =
  { readonly kind: "done" | "needs-image" } | { readonly kind: "refused"; readonly reason: string };

export type FilesTask =
  | { readonly kind: "stat"; readonly view: View; readonly path: string }
  | { readonly kind: "archive"; readonly view: View; readonly path: string }
  | {
      readonly kind: "extract";
      readonly view: View;
      readonly path: string;
      readonly keepsKinds: boolean;
      /** The owner that everything gets, written as in `--user`; empty: as in the archive. */
      readonly user: string;
      /** Says what is read-only, so that extracting there is refused in Docker's words. */
      readonly guards: { readonly isReadonlyRootfs: boolean; readonly mounts: readonly Omit<ViewMount, "source">[] };
    }
  | { readonly kind: "export"; readonly view: View }
  /** Runs in the host's own mount namespace and mounts a volume. */
  | { readonly kind: "mount"; readonly call: MountCall; readonly target: string }
  /** Runs there too, and mounts a part of a volume at `place`. */
  | { readonly kind: "subpath"; readonly volumePath: string; readonly subpath: string; readonly place: string }
  /** Writes a running container's `Accounts` as JSON. It gets the container's root in place of its namespace. */
  | { readonly kind: "accounts" }
  | { readonly kind: "changes"; readonly rootfs: readonly SnapshotMount[] }
  /** Works on a volume with content, and writes the result as JSON. */
  | {
      readonly kind: "content";
      readonly volumePath: string;
      readonly work:
        | { readonly kind: "compare" }
        | { readonly kind: "needs-image"; readonly use: ContentUse }
        | {
            readonly kind: "update";
            readonly use: ContentRequest;
            readonly layers: readonly string[];
            readonly isInUse: boolean;
          };
    }
  | {
      readonly kind: "fill";
      readonly rootfs: readonly SnapshotMount[];
      readonly destination: string;
      readonly volumePath: string;
      readonly isSubpath?: boolean;
    };

/** A start of the helper. `scratch` is an empty directory on the host for mounts. */
export interface FilesRequest {
  readonly task: FilesTask;
  readonly scratch: string;
}

/** JSON lines that the helper writes to descriptor 3. */
export type FilesReply =
  | { readonly kind: "stat"; readonly stat: PathStat }
  | { readonly kind: "changes"; readonly changes: readonly FileChange[] }
  | { readonly kind: "done" }
  | { readonly kind: "missing" }
  | { readonly kind: "error"; readonly code: ErrorCode; readonly message: string };

// A developer's copy of examples/shop, and the base images on which it runs without a registry.
import { cp, readFile, writeFile } from "node:fs/promises";
import { parseDocument } from "yaml";
import { cacheDirectory, home } from "../../src/lib/base/installation.ts";
import { postgresArchive } from "../support/postgres-image.ts";
import { postgresChanges } from "../support/shop-project.ts";

/** Takes an edit back. */
export type Revert = () => Promise<void>;

export class Checkout {
  readonly directory: string;
  #version = 1;
  #revision = 1;

  constructor(directory: string) {
    this.directory = directory;
  }

  /** The version that the application reports once this source is deployed. */
  get version(): string {
    return String(this.#version);
  }

  async edit(path: string, change: (text: string) => string): Promise<Revert> {
    const file = `${this.directory}/${path}`;
    const before = await readFile(file, "utf8");
    await writeFile(file, change(before));
    return () => writeFile(file, before);
  }

  /** Sets a key of compose.yaml, such as `["services", "web", "labels", "weft.backup"]`. `undefined` removes it. */
  set(key: readonly string[], value: unknown): Promise<Revert> {
    return this.edit("compose.yaml", (text) => {
      const document = parseDocument(text);
      if (value === undefined) document.deleteIn(key);
      else document.setIn(key, value);
      return String(document);
    });
  }

  /** Changes the application's source, so that its images are built again. */
  async changeCode(): Promise<void> {
    this.#version += 1;
    await this.edit("app/VERSION", () => this.version);
  }

  /** Adds a column, and code that cannot read orders without it. */
  async addMigration(): Promise<void> {
    this.#revision += 1;
    const column = `note${this.#revision}`;
    const migration = `import sqlalchemy as sa
from alembic import op

revision = "${this.#revision}"
down_revision = "${this.#revision - 1}"

def upgrade():
    op.add_column("orders", sa.Column("${column}", sa.Text))
`;
    await writeFile(`${this.directory}/app/migrations/versions/${this.#revision}.py`, migration);
    await this.edit("app/web.py", (text) => text.replace(" from orders where", `, ${column}$&`));
    await this.changeCode();
  }
}

export async function checkOut(directory: string): Promise<Checkout> {
  await cp(`${home}/examples/shop`, directory, { recursive: true });
  await writeFile(`${directory}/.env`, "DB_PASSWORD=example\n");
  const checkout = new Checkout(directory);
  // A lab has no internet, so its base image has these packages already.
  await checkout.edit("app/Dockerfile", (text) => text.replace(/^RUN apt-get .*\n/m, ""));
  return checkout;
}

/** Gives a host the images of tools/shop-images, with the names, commands and stop signals of the official ones. */
export async function loadBaseImages(docker: (...words: readonly string[]) => Promise<unknown>): Promise<void> {
  const made = `${cacheDirectory}/tools/shop`;
  const imports = [
    [`${made}/python.tar`, "debian:12-slim"],
    [`${made}/redis.tar`, "redis:7"],
    ["-c", 'CMD ["nginx", "-g", "daemon off;"]', "-c", "STOPSIGNAL SIGQUIT", `${made}/nginx.tar`, "nginx:1.28"],
    [...postgresChanges, await postgresArchive(), "postgres:15"],
  ];
  await Promise.all(imports.map((words) => docker("import", ...words)));
}

// A compose project with a built web application, its migration and PostgreSQL.

const check = (test: string) => `{ test: "${test}", interval: 1m, start_period: 5m, start_interval: 300ms }`;
export const compose = (more = "") => `
services:
  db:
    image: postgres
    volumes: [data:/var/lib/postgresql/data, files:/files]
    labels: { weft.allow.from: "migrate:5432" }
    healthcheck: ${check("pg_isready -h 127.0.0.1")}
  backup:
    image: toolbox
    command: [sleep, "10000"]
    stop_signal: SIGKILL
    volumes: [files:/files]
  migrate:
    image: postgres
    command: psql -h db -v ON_ERROR_STOP=1 -f /schema.sql
    volumes: [./schema.sql:/schema.sql:ro]
    depends_on: { db: { condition: service_healthy } }
  web:
    build: .
    ports: ["8080:80"]
    stop_signal: SIGKILL
    deploy: { replicas: 3 }
    healthcheck: ${check("curl -fs localhost")}
    depends_on: { migrate: { condition: service_completed_successfully } }
    ${more}
volumes: { data: {}, files: {} }
`;
export const schema = "create table if not exists runs (at timestamp); insert into runs values (now());";
export const dockerfile = (start: string) => `FROM toolbox\nCOPY index.html /www/\nCMD ${start}`;
export const serve = "exec httpd -f -h /www";

export const shopFiles = {
  "compose.yaml": compose(),
  Dockerfile: dockerfile(serve),
  "index.html": "one",
  "schema.sql": schema,
};

/** The options of `docker import` for the image `postgres`. */
export const postgresChanges = ['CMD ["start-postgres"]', "STOPSIGNAL SIGINT", "ENV PGUSER=postgres"].flatMap((one) => [
  "-c",
  one,
]);

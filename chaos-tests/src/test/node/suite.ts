// An ordinary suite for Testcontainers for Node. It needs DOCKER_HOST, and the images of ServiceImage.java.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { MariaDbContainer } from "@testcontainers/mariadb";
import { PostgreSqlContainer } from "@testcontainers/postgresql";
import pg from "pg";
import { GenericContainer, Network, type StartedTestContainer, Wait } from "testcontainers";

const busybox = "localhost/busybox:latest";

async function page(container: StartedTestContainer): Promise<string> {
  const response = await fetch(`http://${container.getHost()}:${container.getMappedPort(80)}/`);
  return response.text();
}

test("the PostgreSQL module runs its scripts and answers on its mapped port", async () => {
  const database = await new PostgreSqlContainer("localhost/postgres:latest")
    .withCopyContentToContainer([
      { content: "create table answers as select 42 as answer", target: "/docker-entrypoint-initdb.d/seed.sql" },
    ])
    .start();
  const client = new pg.Client(database.getConnectionUri());
  await client.connect();
  assert.deepEqual((await client.query("select answer from answers")).rows, [{ answer: 42 }]);
  await client.end();
  await database.stop();
});

test("the MariaDB module creates its user and answers on its mapped port", async () => {
  const database = await new MariaDbContainer("localhost/mariadb:latest").start();
  const socket = connect(database.getPort(), database.getHost());
  const [greeting] = await once(socket, "data");
  socket.destroy();
  assert.match(String(greeting), /MariaDB/);
  const result = await database.exec(["mariadb", "-h127.0.0.1", "-utest", "-ptest", "-Ne", "select 6 * 7", "test"]);
  assert.deepEqual([result.exitCode, result.stdout], [0, "42\n"]);
  await database.stop();
});

test("a generic container has its copied files, and another finds it by its alias", async () => {
  const network = await new Network().start();
  const server = await new GenericContainer(busybox)
    .withCopyContentToContainer([
      { content: "copied", target: "/www/index.html" },
      { content: "#!/bin/sh -e\nhttpd -h /www\necho serving\nexec sleep 100000\n", target: "/serve", mode: 0o755 },
    ])
    .withCommand(["/serve"])
    .withNetwork(network)
    .withNetworkAliases("server")
    .withExposedPorts(80)
    .withWaitStrategy(Wait.forLogMessage("serving"))
    .start();
  assert.equal(await page(server), "copied");

  const client = await new GenericContainer(busybox).withCommand(["sleep", "100000"]).withNetwork(network).start();
  const result = await client.exec(["sh", "-c", "wget -qO- server; echo bad >&2; exit 3"]);
  assert.deepEqual([result.exitCode, result.stdout, result.stderr], [3, "copied", "bad\n"]);
  await client.stop();
  await server.stop();
  await network.stop();
});

// The cleaner must remove this container.
test("an image is built from a Dockerfile", async () => {
  const context = await mkdtemp(join(tmpdir(), "stardust-context-"));
  try {
    await writeFile(join(context, "page"), "built");
    await writeFile(
      join(context, "Dockerfile"),
      `FROM ${busybox}\nCOPY page /srv/\nRUN tr a-z A-Z </srv/page >/srv/index.html\nCMD ["httpd", "-f", "-h", "/srv"]\n`,
    );
    const image = await GenericContainer.fromDockerfile(context).build();
    assert.equal(await page(await image.withExposedPorts(80).start()), "BUILT");
  } finally {
    await rm(context, { recursive: true });
  }
});

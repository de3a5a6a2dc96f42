// Turns a Compose project from the user's machine into a deployment file, and gives the cluster what the file needs.
import { toBase64 } from "../api/bytes";
import { finished, get, post, type Schemas } from "../api/client";
import { user } from "../state/user";
import { bytes } from "../ui/format";
import { percentOf } from "./action";

const USUAL = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const SKIPPED = /(^|\/)(\.git|node_modules)\//;

/** A request can have 4 MiB, and Base64 adds a third. */
const MAX_BYTES = 2.5 * 2 ** 20;
const MAX_IMAGE_NAME = 40;

export type Project = Schemas["DashboardProject"];

/** Whether a file looks like a script or a program. A browser does not reveal file modes. */
function isProgram(data: Uint8Array): boolean {
  const start = String.fromCharCode(...data.subarray(0, 4));
  return start.startsWith("#!") || start === "\u007fELF";
}

/** Reads the files of a chosen directory, or one Compose file. */
export async function readProject(chosen: File[], container: boolean): Promise<Project> {
  const pathOf = (file: File) => file.webkitRelativePath.replace(/^[^/]*\//, "") || file.name;
  const kept = chosen.filter((file) => !SKIPPED.test(pathOf(file)));
  const size = kept.reduce((sum, file) => sum + file.size, 0);
  if (size > MAX_BYTES) {
    throw new Error(`the project has ${bytes(size)}, and the limit here is ${bytes(MAX_BYTES)}: use 'stardust deploy'`);
  }
  const paths = kept.map(pathOf);
  const directory = kept[0]?.webkitRelativePath.split("/")[0];
  const main = directory ? USUAL.find((name) => paths.includes(name)) : paths[0];
  if (!main) {
    throw new Error("this directory has no compose.yaml or docker-compose.yml: choose the project's own directory");
  }
  const override = USUAL.map((name) => name.replace(".", ".override.")).find((name) => paths.includes(name));
  const files = await Promise.all(
    kept.map(async (file) => {
      const data = new Uint8Array(await file.arrayBuffer());
      return { path: pathOf(file), data: toBase64(data), executable: isProgram(data) };
    }),
  );
  return {
    directory: directory || "project",
    files,
    compose: override && override !== main ? [main, override] : [main],
    container,
  };
}

/** A limited token can create only images with its prefix. */
function withPrefix(name: string): string {
  const prefix = user.value?.prefix ?? "";
  const start = prefix.endsWith("-") ? prefix : `${prefix}-`;
  return name.startsWith(prefix) ? name : start + name.slice(Math.max(0, start.length + name.length - MAX_IMAGE_NAME));
}

/** Like Docker, accepts a registry on loopback without TLS. */
export async function pull(
  reference: string,
  name: string | undefined,
  progress: (text: string) => void,
): Promise<void> {
  const attempt = (plainHttp: boolean) =>
    finished(post("/images/pull", {}, { reference, name, plainHttp }), (job) =>
      progress(`Pulling ${reference} ${percentOf(job)}`),
    );
  try {
    await attempt(false);
  } catch (error) {
    if (!/^(localhost|127\.[\d.]+|\[::1])(:\d+)?\//.test(reference)) {
      throw error;
    }
    await attempt(true);
  }
}

/** Returns the image's name in the cluster. */
async function provide(image: Schemas["DashboardNeededImage"], progress: (text: string) => void): Promise<string> {
  const sought = await get("/registries/seek", { name: image.reference });
  if (sought.reference && sought.image) {
    return sought.image;
  }
  const seek = (name: string) => get("/registries/seek", { name });
  const name = (await seek(image.name)).image ? image.name : withPrefix(image.name);
  const local = await seek(name);
  // An image of that name from another reference is a different image. A built or loaded one has no reference.
  if (!local.image || local.reference) {
    if (!image.pull) {
      throw new Error(
        `the image ${image.reference} is not in the cluster, and its pull_policy is never: add it with 'stardust load'`,
      );
    }
    await pull(sought.reference ?? image.reference, name, progress);
  }
  return name;
}

/** Pulls the missing images and stores the project's files, which changes no VM. */
export async function prepare(
  project: Project,
  progress: (text: string) => void,
): Promise<Schemas["DashboardConverted"]> {
  const needs = await post("/deployments/convert", {}, project);
  const existing = (await get("/volumes")).map((volume) => volume.name);
  const missing = needs.volumes.find((volume) => !existing.includes(volume));
  if (missing) {
    throw new Error(`the external volume ${missing} does not exist: create it first`);
  }
  const images = new Map<string, string>();
  for (const image of needs.images) {
    images.set(image.reference, await provide(image, progress));
  }
  const versions = new Map<string, string>();
  progress("Storing the project's files");
  for (const { name, data, directory } of needs.values) {
    const stored = await post("/secrets/{secret}/versions", { secret: name, store: true }, { data, directory });
    versions.set(name, stored.version ?? "");
  }
  return post(
    "/deployments/convert",
    {},
    { ...project, images: Object.fromEntries(images), versions: Object.fromEntries(versions) },
  );
}

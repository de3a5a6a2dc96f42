// The actions on images.
import { finished, post } from "../api/client";
import { percentOf } from "./action";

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

package dev.stardust.ops.upgrade;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.DeploymentSnapshots;

/** Keeps the CLI from changing a cluster of 0.3 or earlier, whose nodes would ignore the options that they do not know. */
public final class OldApi {
    private OldApi() {}

    /** Looks for a request that 0.4 has added. The request that follows reports any other failure. */
    public static void requireCurrent(ApiClient client) {
        try {
            client.getBytes(DeploymentSnapshots.LIST.path());
        } catch (CliException e) {
            if (e.exitCode() == CliException.NOT_FOUND) {
                throw new CliException(
                        CliException.REFUSED,
                        "the node at " + client.address()
                                + " runs Stardust 0.3 or older: stop its VMs with the 'stardust' command of that version, then upgrade the node");
            }
        }
    }
}

package dev.stardust.ops.cli.vm;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.platform.FileMark;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Pins a VM that mounts a host directory to the machine on which the CLI runs. */
public final class HostDirectoryPlacement {

    private static final String USE_VOLUME = "use a volume ('-v NAME:/path') and 'stardust cp'";

    private HostDirectoryPlacement() {}

    /**
     * If the VM mounts a host directory, sets its host to that of the connected node.
     *
     * @param vm the API request for the VM
     * @throws CliException if the node is on another machine, or if another host was requested
     */
    public static void choose(ApiClient client, Map<String, Object> vm) {
        Object directory = ((List<?>) vm.getOrDefault("volumes", List.of()))
                .stream()
                        .map(volume -> ((Map<?, ?>) volume).get("folder"))
                        .filter(found -> found != null)
                        .findFirst()
                        .orElse(null);
        if (directory == null) {
            return;
        }
        String here = localHost(client, directory, USE_VOLUME);
        Object wanted = vm.putIfAbsent("host", here);
        if (wanted != null && !wanted.equals(here)) {
            throw refused(directory, "--host places the VM on " + wanted + ". Omit --host", USE_VOLUME);
        }
    }

    /** Checks that an existing VM is on the host of the connected node, and that this node sees the directory. */
    static void requireOnHostOf(ApiClient client, Object directory, String vm) {
        String host = client.tree(Vms.GET, null, "", vm).path("host").asText();
        if (!host.equals(localHost(client, directory, USE_VOLUME))) {
            throw refused(directory, "VM " + vm + " is on " + host + ". Run this command on that host", USE_VOLUME);
        }
    }

    /** Returns the name of the connected node's host, which must have the directory. */
    public static String localHost(ApiClient client, Object directory, String remedy) {
        if (!isHere(client, Path.of(directory.toString()))) {
            throw refused(
                    directory,
                    "the node at " + client.address()
                            + " runs on another machine or may not read it. Run this command on the node's host",
                    remedy);
        }
        return client.ask(Nodes.SELF, null).name();
    }

    private static CliException refused(Object directory, String why, String remedy) {
        return new CliException(
                CliException.REFUSED,
                "cannot share the " + (Files.isRegularFile(Path.of(directory.toString())) ? "file " : "directory ")
                        + directory + ": it is on this machine, but " + why + ", or " + remedy);
    }

    /**
     * Checks whether the node sees the same directory. Addresses cannot show that: a tunnel makes a remote node look
     * local.
     */
    private static boolean isHere(ApiClient client, Path directory) {
        try {
            return RetryPolicy.IMMEDIATE.await(() -> {
                Uploads.State found = client.ask(
                        Uploads.BEGIN,
                        new Uploads.File(
                                Uploads.File.SHARED_DIRECTORY, directory.toString(), FileMark.of(directory), null, 0));
                if (found.upload() == null) {
                    return true;
                }
                client.ask(Uploads.REMOVE, null, found.upload()); // Retry: the directory may have just been modified.
                return false;
            });
        } catch (NoSuchFileException e) {
            throw new CliException(
                    CliException.NOT_FOUND, "the directory " + directory + " does not exist: create it first");
        } catch (IOException e) {
            throw new CliException(
                    CliException.NOT_FOUND, "cannot read the directory " + directory + ": " + e.getMessage());
        }
    }
}

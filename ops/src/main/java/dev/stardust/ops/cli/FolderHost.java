package dev.stardust.ops.cli;

import dev.stardust.ops.resource.FileMark;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Uploads;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Keeps a VM with a folder of this machine on this machine. */
final class FolderHost {
    private static final int LOOKS = 3;

    private FolderHost() {}

    /**
     * Has a VM that has one run on the host of the node that is asked.
     *
     * @param vm what the API takes
     * @throws CliException if that is another machine, or the VM is to run on another
     */
    static void choose(ApiClient client, Map<String, Object> vm) {
        Object folder = ((List<?>) vm.getOrDefault("volumes", List.of()))
                .stream()
                        .map(volume -> ((Map<?, ?>) volume).get("folder"))
                        .filter(found -> found != null)
                        .findFirst()
                        .orElse(null);
        if (folder == null) {
            return;
        }
        if (!isHere(client, Path.of(folder.toString()))) {
            throw refused(
                    folder,
                    "the node " + client.address()
                            + " is on another, or may not read it: run the command on the node's host");
        }
        String here = client.ask(Nodes.SELF, null).name();
        Object wanted = vm.putIfAbsent("host", here);
        if (wanted != null && !wanted.equals(here)) {
            throw refused(folder, "the VM is to run on " + wanted + ": leave --host out");
        }
    }

    private static CliException refused(Object folder, String why) {
        return new CliException(
                CliException.REFUSED,
                "the folder " + folder + " is on this machine, and " + why
                        + ", or take a volume ('-v NAME:/path') and 'stardust cp'");
    }

    /** By the folder itself, not by addresses: a tunnel's end is here, and its node is elsewhere. */
    private static boolean isHere(ApiClient client, Path folder) {
        try {
            for (int look = 0; look < LOOKS; look++) {
                Uploads.State found = client.ask(
                        Uploads.BEGIN, new Uploads.File("folder", folder.toString(), FileMark.of(folder), null, 0));
                if (found.upload() == null) {
                    return true;
                }
                client.ask(Uploads.REMOVE, null, found.upload()); // Perhaps somebody wrote there meanwhile.
            }
            return false;
        } catch (NoSuchFileException e) {
            throw new CliException(CliException.NOT_FOUND, "there is no folder " + folder + ": make it first");
        } catch (IOException e) {
            throw new CliException(CliException.NOT_FOUND, "cannot read the folder " + folder + ": " + e.getMessage());
        }
    }
}

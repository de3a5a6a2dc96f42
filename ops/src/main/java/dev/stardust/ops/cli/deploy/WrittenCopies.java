package dev.stardust.ops.cli.deploy;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.guest.GuestFile;
import dev.stardust.ops.cli.support.SecretUpload;
import dev.stardust.ops.compose.FileCopy;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;

/**
 * Protects what a VM that booted under version 0.4 has written to a bound file. Such writes are only in its memory.
 *
 * @param sources the files of the host that the project's services write to from now on
 */
record WrittenCopies(ApiClient client, List<Path> sources) {
    /** Fails with CONFLICT if a restart of the VM would discard such writes. */
    void requireSaved(String vm) {
        client.get("/vms/" + ApiClient.escape(vm)).path("files").properties().forEach(file -> {
            String[] reference = file.getValue().asText().split("@", 2);
            if (FileCopy.isOfBind(reference[0]) && isUnsaved(vm, file.getKey(), reference[0], reference[1])) {
                throw new CliException(
                        CliException.CONFLICT,
                        vm + " has written to its copy of " + file.getKey()
                                + ", which this deploy would discard. To keep the writes, copy them over the bound file with 'stardust cp "
                                + vm + ":" + file.getKey() + " FILE'. To discard them, run 'stardust restart " + vm
                                + "'");
            }
        });
    }

    private boolean isUnsaved(String vm, String path, String secret, String version) {
        try {
            ByteArrayOutputStream content = new ByteArrayOutputStream();
            new GuestFile(client, vm, path).write(content);
            byte[] current = content.toByteArray();
            for (Path source : sources) {
                if (Files.size(source) == current.length && Arrays.equals(current, Files.readAllBytes(source))) {
                    return false;
                }
            }
            return !SecretUpload.stage(client, secret, current, false, false)
                    .version()
                    .equals(version);
        } catch (IOException | CliException e) {
            return false; // The copy is a directory, which was never writable, or the VM does not run.
        }
    }
}

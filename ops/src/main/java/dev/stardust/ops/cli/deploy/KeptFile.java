package dev.stardust.ops.cli.deploy;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.guest.GuestFile;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/**
 * A bound file that a VM keeps in a volume. The guest agent refuses a conflicting edit when the VM starts. Asking the running
 * VM first refuses it without an outage.
 *
 * @param directory the volume's mount point in the guest
 */
record KeptFile(ApiClient client, String vm, String directory) {
    /** Fails with CONFLICT if both the source and the guest's file have changed since the last deploy. */
    void requireNoConflict(Path source) {
        if (conflictsWith(source)) {
            throw new CliException(
                    CliException.CONFLICT,
                    "cannot apply the edit of " + source + ": " + vm
                            + " has changed its own copy too. Save your edit, run 'stardust cp " + vm + ":" + directory
                            + "/file " + source + "' and deploy. Then repeat the edit, and deploy again");
        }
    }

    /** Whether the source has an edit that the VM has not applied. False if the VM does not respond. */
    boolean lacksEditOf(Path source) {
        try {
            return !Arrays.equals(Files.readAllBytes(source), read("applied"));
        } catch (IOException | CliException e) {
            return false;
        }
    }

    private boolean conflictsWith(Path source) {
        try {
            byte[] wanted = Files.readAllBytes(source);
            byte[] applied = read("applied");
            if (Arrays.equals(wanted, applied)) {
                return false;
            }
            byte[] current = read("file");
            return !Arrays.equals(current, applied) && !Arrays.equals(current, wanted);
        } catch (IOException | CliException e) {
            return false; // The VM does not respond, so its next start decides.
        }
    }

    private byte[] read(String entry) throws IOException {
        ByteArrayOutputStream content = new ByteArrayOutputStream();
        new GuestFile(client, vm, directory + "/" + entry).write(content);
        return content.toByteArray();
    }
}

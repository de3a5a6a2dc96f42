package dev.stardust.ops.cli.guest;

import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Fallback for {@code stardust cp} when a VM still runs an older guest agent that cannot pack and unpack files. */
final class OldAgentCopy {
    private static final String STREAM = "-";

    private final ApiClient client;
    private final boolean directory;

    OldAgentCopy(ApiClient client, boolean directory) {
        this.client = client;
        this.directory = directory;
    }

    /** Copies between a VM and this machine. The VM name of the local side is null. */
    void run(String fromVm, String source, String toVm, String target) throws IOException {
        if (fromVm != null && toVm != null) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot copy between VMs: the guest agent of " + fromVm + " or " + toVm
                            + " is too old. Copy through this machine, or restart the VMs");
        }
        if (toVm != null) {
            upload(source, toVm, target);
        } else {
            download(fromVm, source, target);
        }
    }

    private void upload(String source, String vm, String path) throws IOException {
        if (source.equals(STREAM)) {
            Path file = Files.createTempFile("stardust-cp", "");
            file.toFile().deleteOnExit();
            try {
                OwnerOnly.fill(file, CliContext.current().in());
                new GuestFile(client, vm, path).upload(file);
            } finally {
                Files.delete(file);
            }
            return;
        }
        Path file = CliContext.current().path(source);
        if (Files.isDirectory(file)) {
            requireRecursive(source);
            new GuestDirectory(client, vm, path).upload(file);
        } else {
            new GuestFile(client, vm, path.endsWith("/") ? path + file.getFileName() : path).upload(file);
        }
    }

    private void download(String vm, String path, String target) throws IOException {
        if (target.equals(STREAM)) {
            new GuestFile(client, vm, path).write(CliContext.current().rawOut());
            return;
        }
        Path file = CliContext.current().path(target);
        if (directory) {
            new GuestDirectory(client, vm, path).download(file);
        } else {
            boolean into = Files.isDirectory(file);
            new GuestFile(client, vm, path)
                    .download(into ? file.resolve(Path.of(path).getFileName()) : file);
        }
    }

    private void requireRecursive(String what) {
        if (!directory) {
            throw new CliException(
                    CliException.USAGE,
                    what + " is a directory, and the VM runs an older guest agent: copy it with -r");
        }
    }
}

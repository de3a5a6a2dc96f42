package dev.stardust.ops.cli.guest;

import dev.stardust.hypervisor.sandbox.ToolSandbox;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.LocalTar;
import dev.stardust.ops.cli.terminal.SessionClient;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Copies a directory to or from a VM by running tar on both sides. Used with older guest agents. */
final class GuestDirectory {
    private final ApiClient client;
    private final String vm;
    private final String path;

    GuestDirectory(ApiClient client, String vm, String path) {
        this.client = client;
        this.vm = vm;
        this.path = path;
    }

    /** Copies the contents of a local directory into the guest directory, which is created if needed. */
    void upload(Path directory) throws IOException {
        inGuest(List.of("mkdir", "-p", path), null, new ByteArrayOutputStream());
        try (LocalTar tar = new LocalTar("-C", directory.toString(), "-cf", "-", ".")) {
            tar.stdin().close();
            inGuest(List.of("tar", "-C", path, "-xf", "-"), tar.stdout(), new ByteArrayOutputStream());
            requireGood(tar);
        }
    }

    /** Copies the contents of the guest directory into a local directory, which is created if needed. */
    void download(Path directory) throws IOException {
        Files.createDirectories(directory);
        try (LocalTar tar = new LocalTar(
                new ToolSandbox().unpack(directory), "-C", directory.toString(), "--no-same-owner", "-xf", "-")) {
            try (OutputStream in = tar.stdin()) {
                inGuest(List.of("tar", "-C", path, "-cf", "-", "."), null, in);
            }
            requireGood(tar);
        }
    }

    private static void requireGood(LocalTar tar) {
        try {
            int code = tar.waitFor();
            if (code != 0) {
                throw new CliException(CliException.REFUSED, "tar failed on this machine with exit code " + code);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CliException(CliException.INTERNAL, "interrupted while tar ran");
        }
    }

    private void inGuest(List<String> command, InputStream in, OutputStream out) throws IOException {
        SessionClient session = new SessionClient(client, vm);
        ByteArrayOutputStream errors = new ByteArrayOutputStream();
        session.begin(Map.of("command", command, "stdin", in != null));
        if (in != null) {
            session.readFrom(in, null);
        }
        SessionClient.End end = session.writeTo(out, errors, () -> {});
        String program = command.get(0);
        if (end.code() == 127 && !end.error().isEmpty()) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot copy a directory: VM " + vm + " has no " + program + " program. Copy the files one by one");
        }
        if (end.code() != 0 || !end.error().isEmpty()) {
            throw new CliException(
                    CliException.REFUSED,
                    program + " failed in VM " + vm + " with exit code " + end.code() + ": "
                            + (end.error().isEmpty()
                                    ? errors.toString(StandardCharsets.UTF_8).strip()
                                    : end.error()));
        }
    }
}

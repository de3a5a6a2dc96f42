package dev.stardust.ops.node.member;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.keys.HostKeys;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Obtains a node's master key from the file or the command in its settings. Methods block. */
public record MasterKeySource(Settings settings) {
    public static final String MISSING =
            "the node has no master key: start it with --master-key-file or --master-key-command";

    private static final String FILE = "--master-key-file";
    private static final String COMMAND = "--master-key-command";
    private static final String RECOVERY = "--recovery-key-file";
    private static final int MAX_BYTES = 16 << 10;
    private static final long TIMEOUT_S = 60;

    private boolean has(String flag) {
        return settings.storage().containsKey(flag);
    }

    /** Opens this host's keys of a cluster. A failure leaves the cluster key and all data as they are. */
    public HostKeys unlock(String cluster) {
        HostKeys keys = new HostKeys(
                DataLayout.clusterKey(settings.data(), cluster), DataLayout.encryptionMark(settings.data()));
        try {
            if (has(FILE)
                    || has(COMMAND)
                    || has(RECOVERY)
                    || keys.isHostEncrypted()
                    || keys.whyLocked().isPresent()) {
                keys.useMasterKeys(read());
            }
            if (has(RECOVERY) && (keys.id().isEmpty() || keys.whyLocked().isPresent())) {
                keys.install(readFile(RECOVERY));
            }
            Optional<String> locked = keys.whyLocked();
            if (locked.isPresent()) {
                throw new IOException(
                        locked.get() + ". Start the node with the right master key, or add " + RECOVERY + " FILE");
            }
            return keys;
        } catch (IOException e) {
            throw new ClusterException(ErrorCode.REFUSED, "cannot unlock the cluster key: " + e.getMessage());
        }
    }

    /** Returns the present content of the file, or the output of the command. */
    public String read() throws IOException {
        if (has(FILE) == has(COMMAND)) {
            throw new IOException(has(FILE) ? "both " + FILE + " and " + COMMAND + " are set: remove one" : MISSING);
        }
        byte[] key = has(FILE) ? readFile(FILE) : runCommand();
        if (has(COMMAND) && !Arrays.equals(key, runCommand())) {
            throw new IOException(COMMAND
                    + " printed two different keys, so nothing could be unlocked later: make it print a stored key");
        }
        return new String(key, StandardCharsets.ISO_8859_1);
    }

    private byte[] readFile(String flag) throws IOException {
        Path file = Path.of(settings.storage().get(flag));
        if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
            throw new IOException("cannot read " + flag + " " + file + ": check the path and its permissions");
        }
        if (file.toRealPath().startsWith(settings.data().toRealPath())) {
            throw new IOException(
                    flag + " " + file + " is inside the data directory that it protects: move it to another device");
        }
        try (InputStream in = Files.newInputStream(file)) {
            return in.readNBytes(MAX_BYTES);
        }
    }

    /** A key fits in the pipe's buffer, so the output is read after the command has exited. */
    private byte[] runCommand() throws IOException {
        Process process = new ProcessBuilder("sh", "-c", settings.storage().get(COMMAND))
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        try {
            process.getOutputStream().close();
            if (!process.waitFor(TIMEOUT_S, TimeUnit.SECONDS)) {
                throw new IOException(COMMAND + " did not finish within " + TIMEOUT_S + " s: check its key service");
            }
            if (process.exitValue() != 0) {
                throw new IOException(COMMAND + " failed with exit code " + process.exitValue()
                        + ": its messages are in the node's log");
            }
            return process.getInputStream()
                    .readNBytes(Math.min(MAX_BYTES, process.getInputStream().available()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while running " + COMMAND);
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }
}

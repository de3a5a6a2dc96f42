package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.registry.DurableFiles;
import dev.stardust.cluster.registry.StateCipher;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * The keys that a host needs before it can open the cluster state. The master key wraps the cluster key, from which
 * the keys of all stored data are derived. The recovery key is the cluster key in plain text. Thread-safe.
 *
 * <p>Internal: not part of the supported API.
 */
public final class HostKeys implements StateCipher {
    private static final int MIN_MASTER_CHARS = 32;
    private static final String MARK_MAGIC = "stardust-encrypted-1 ";

    final KeyFile file;
    private final Path mark;
    private volatile boolean encrypted;

    /** Kept once data depends on it, so that the node survives the loss of the file. */
    private ClusterKey inUse;

    /** @param mark the file that exists on an encrypted host, with the id of the cluster key */
    public HostKeys(Path keyFile, Path mark) {
        file = new KeyFile(keyFile);
        this.mark = mark;
        encrypted = Files.exists(mark);
    }

    /** Wraps the cluster key with the first line of a master key file. Further lines are earlier master keys. */
    public synchronized void useMasterKeys(String text) throws IOException {
        List<String> lines =
                text.lines().map(String::strip).filter(line -> !line.isEmpty()).toList();
        if (lines.isEmpty() || !lines.stream().allMatch(line -> line.matches("[!-~]{" + MIN_MASTER_CHARS + ",}"))) {
            throw new IOException("a master key must be a line of at least " + MIN_MASTER_CHARS
                    + " random ASCII characters without spaces. Create one with 'openssl rand -hex 32'");
        }
        if (inUse != null) {
            install(inUse);
        }
        file.useMasters(lines.stream().map(ClusterKey::ofMaster).toList());
    }

    /** Returns the id of the master key, which is not secret; empty if the host has none. */
    public Optional<String> masterId() {
        return file.masterId();
    }

    /** Returns why the cluster key is unreadable, unless the host can start without it. */
    public Optional<String> whyLocked() throws IOException {
        return neededId().filter(id -> file.read(id).isEmpty()).map(id -> file.problem());
    }

    private Optional<String> neededId() throws IOException {
        if (!encrypted) {
            return file.lockedId();
        }
        String text = Files.readString(mark, StandardCharsets.ISO_8859_1).strip();
        if (!text.matches(MARK_MAGIC + "[0-9a-f]{32}")) {
            throw new IOException(mark + " is damaged or from a newer version: copy it from another host");
        }
        return Optional.of(text.substring(MARK_MAGIC.length()));
    }

    /** Returns the id of a recovery key. */
    public static String idOf(byte[] recoveryKey) throws IOException {
        return parse(recoveryKey).id();
    }

    static ClusterKey parse(byte[] recoveryKey) throws IOException {
        return ClusterKey.parse(recoveryKey)
                .orElseThrow(() -> new IOException(
                        "the recovery key is damaged, or is not a file from 'stardust cluster export-key'"));
    }

    /** Stores the cluster key under the current master key. Refuses a key that this host's data does not use. */
    public synchronized void install(byte[] recoveryKey) throws IOException {
        ClusterKey key = parse(recoveryKey);
        String needed = neededId().orElse(key.id());
        if (!needed.equals(key.id())) {
            throw new IOException(
                    "the recovery key " + key.id() + " belongs to another cluster: this host needs the key " + needed);
        }
        install(key);
    }

    private void install(ClusterKey key) throws IOException {
        if (file.read(key.id()).isEmpty()) {
            file.write(key);
        }
    }

    /** Returns the id of the cluster key, if this host has that key. */
    public Optional<String> id() {
        return file.read().map(ClusterKey::id);
    }

    /** Records durably that this host stores only encrypted data from now on. */
    public void markEncrypted() throws IOException {
        DurableFiles.replace(mark, (MARK_MAGIC + key().id() + "\n").getBytes(StandardCharsets.US_ASCII));
        encrypted = true;
    }

    /** Returns the key of chunks and disks. It reveals neither the cluster key nor the cluster state. */
    public byte[] dataKey() throws IOException {
        return key().derive("data");
    }

    private synchronized ClusterKey key() throws IOException {
        if (inUse == null) {
            inUse = file.read()
                    .orElseThrow(() -> new IOException("the cluster key is needed, but " + file.problem()
                            + ". Start the node with --recovery-key-file"));
        }
        return inUse;
    }

    @Override
    public boolean isHostEncrypted() {
        return encrypted;
    }

    @Override
    public byte[] encrypt(byte[] plain) throws IOException {
        return key().encryptState(plain);
    }

    @Override
    public byte[] decrypt(byte[] message) throws IOException {
        return key().decryptState(message);
    }
}

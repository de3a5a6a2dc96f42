package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.kv.StateCipher;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.zip.CRC32C;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The keys that a host needs before it can open the cluster state. The master key wraps the cluster key, from which
 * the keys of all stored data are derived. The recovery key is the cluster key in plain text. Thread-safe.
 */
public final class HostKeys implements StateCipher {
    private static final Logger LOG = LoggerFactory.getLogger(HostKeys.class);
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

    /** Uses the first line of a master key file as the master key. Further lines are earlier master keys. */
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
        if (encrypted) {
            file.protect();
        }
    }

    /** Returns the id of the master key, which is not secret; empty if the host has none. */
    public Optional<String> masterId() {
        return file.masterId();
    }

    /** Returns why the cluster key is unreadable, unless the host can start without it. */
    public Optional<String> whyLocked() throws IOException {
        boolean locked = neededId().map(id -> file.read(id).isEmpty()).orElseGet(() -> encrypted && !hasKey());
        return locked ? Optional.of(file.problem()) : Optional.empty();
    }

    private synchronized boolean hasKey() {
        return inUse != null || id().isPresent();
    }

    private Optional<String> neededId() throws IOException {
        return markedId().or(file::lockedId);
    }

    /** Returns empty if the mark is missing or damaged. A damaged mark still means that the host is encrypted. */
    private Optional<String> markedId() throws IOException {
        String line = Files.exists(mark) ? Files.readString(mark, StandardCharsets.ISO_8859_1) : "";
        String text = line.substring(0, Math.max(0, line.lastIndexOf(' ')));
        if (!line.equals(withChecksum(text))) {
            return Optional.empty();
        }
        if (!text.startsWith(MARK_MAGIC)) {
            throw new IOException(mark + " is from a newer Stardust version: upgrade this node");
        }
        return Optional.of(text.substring(MARK_MAGIC.length()));
    }

    static String withChecksum(String text) {
        CRC32C checksum = new CRC32C();
        checksum.update(text.getBytes(StandardCharsets.ISO_8859_1));
        return String.format("%s %08x\n", text, checksum.getValue());
    }

    /** Rewrites a damaged mark, if this host has the key whose id is in the cluster state. */
    public void repairMark(String clusterKeyId) {
        try {
            if (encrypted && markedId().isEmpty() && key().id().equals(clusterKeyId)) {
                markEncrypted();
                LOG.warn("{} was damaged, and has been repaired", mark);
            }
        } catch (IOException e) {
            LOG.warn("cannot repair {}, will retry at the next start: {}", mark, e.toString());
        }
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
        ClusterKey key = parseNeeded(recoveryKey);
        if (encrypted && neededId().isEmpty()) {
            inUse = key; // Only the cluster state can confirm this key, so repairMark stores it.
        } else {
            install(key);
        }
    }

    /** Encrypts with this key, but stores nothing until {@link #markEncrypted}, because the join may be refused. */
    public synchronized void useForJoin(byte[] recoveryKey) throws IOException {
        inUse = parseNeeded(recoveryKey);
        encrypted = true;
    }

    private ClusterKey parseNeeded(byte[] recoveryKey) throws IOException {
        ClusterKey key = parse(recoveryKey);
        String needed = neededId().orElse(key.id());
        if (!needed.equals(key.id())) {
            throw new IOException(
                    "the recovery key " + key.id() + " belongs to another cluster: this host needs the key " + needed);
        }
        return key;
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
        install(key());
        file.protect();
        AtomicWrite.to(mark)
                .durable()
                .write(withChecksum(MARK_MAGIC + key().id()).getBytes(StandardCharsets.US_ASCII));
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

package dev.stardust.ops.node.member;

import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.security.keys.HostKeys;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.host.RamDirectory;
import dev.stardust.vm.host.encryption.HostEncryption;
import dev.stardust.vm.host.encryption.PlainFiles;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts a node's part in encryption at rest, and reports its progress. */
public final class EncryptionRuntime {
    private static final Logger LOG = LoggerFactory.getLogger(EncryptionRuntime.class);

    private final String name;
    private final HostKeys keys;
    private final Path data;
    private Workers workers;
    private ChunkStore store;
    private BucketTier buckets;

    /** Null on a host that is not encrypted. */
    private HostEncryption conversion;

    /** Must come before all components that use the data directory. */
    EncryptionRuntime(Settings settings, Identity identity, HostKeys keys, Components components) throws IOException {
        name = settings.name();
        this.keys = keys;
        data = settings.data();
        try {
            if (!HostSystem.IS_LINUX) {
                throw new IOException(HostSystem.needsLinux("shared memory"));
            }
            components.add(new RamDirectory(data)).create(Path.of("/dev/shm"));
        } catch (IOException e) {
            if (keys.isHostEncrypted()) {
                throw new IOException("an encrypted host needs a writable /dev/shm: " + e, e);
            }
            LOG.debug("this host cannot be encrypted: {}", e.toString());
        }
        if (keys.isHostEncrypted()) {
            Keyring.add(data, new DataKey(keys.dataKey()));
            new PlainFiles(data).remove(identity.raftDirectory(data));
            new PlainFiles(data).warnings().forEach(LOG::warn);
            if (!DataKey.hasNativeCiphers()) {
                LOG.warn("libgcrypt.so.20 is missing, so encrypted disks are slow: install libgcrypt");
            }
        } else {
            Keyring.remove(data);
        }
    }

    /** Gives an encrypted store its key. A plain store gets the key later, after the workers. */
    static void unlock(ChunkStore store, Path data) throws IOException {
        if (store.isEncrypted()) {
            store.encryptWith(Keyring.of(data)
                    .orElseThrow(
                            () -> new IOException("the chunks are encrypted, but " + DataLayout.encryptionMark(data)
                                    + " is missing: create it as an empty file, and start the node again")));
        }
    }

    void start(Workers workers, ChunkStore store, BucketTier buckets, Components components) {
        this.workers = workers;
        this.store = store;
        this.buckets = buckets;
        if (keys.isHostEncrypted()) {
            conversion = components.add(HostEncryption.start(data, store, workers));
        }
    }

    /** Returns whether this host encrypts its new data. */
    public boolean isOn() {
        return conversion != null;
    }

    /** Examines this host's files. Blocks. */
    public Encryption.HostProgress progress() throws IOException {
        String master = keys.masterId().orElse(null);
        if (conversion == null) {
            String obstacle = master == null
                    ? MasterKeySource.MISSING
                    : new PlainFiles(data).obstacle(workers.machines()).orElse(null);
            return new Encryption.HostProgress(name, Encryption.OFF, master, null, null, null, obstacle, List.of());
        }
        boolean hasKey = store.key().isPresent();
        long layers = conversion.plainBytes();
        long chunks = store.plainBytes();
        long bucket = buckets.plainBytes();
        boolean done = hasKey && layers == 0 && chunks == 0 && bucket == 0;
        return new Encryption.HostProgress(
                name,
                done ? Encryption.ENCRYPTED : Encryption.CONVERTING,
                master,
                layers,
                chunks,
                bucket,
                done
                        ? null
                        : conversion.problem().or(buckets::encryptionProblem).orElse(null),
                new PlainFiles(data).warnings());
    }
}

package dev.stardust.cluster.kv;

import java.io.IOException;

/** Encrypts the Raft log, the snapshots and the backups of the cluster state. Thread-safe. */
public interface StateCipher {
    /** The entry that exists from the start of a cluster's encryption. Every peer has the key by then. */
    String ENTRY = "settings/cluster-key-encryption";

    /** The first byte of every encrypted message. No plain transaction or backup starts with it. */
    byte VERSION = 2;

    /** The cipher of a peer without a key. */
    StateCipher NONE = new StateCipher() {
        @Override
        public boolean isHostEncrypted() {
            return false;
        }

        @Override
        public byte[] encrypt(byte[] plain) throws IOException {
            throw new IOException("cannot encrypt the cluster state: this node has no cluster key");
        }

        @Override
        public byte[] decrypt(byte[] encrypted) throws IOException {
            throw new IOException("cannot decrypt the cluster state: this node has no cluster key");
        }
    };

    /** Returns whether this host stores only encrypted state, even without {@link #ENTRY}. */
    boolean isHostEncrypted();

    byte[] encrypt(byte[] plain) throws IOException;

    byte[] decrypt(byte[] encrypted) throws IOException;

    /** Returns whether a state, and changes to it, must be stored encrypted. */
    default boolean covers(KvState state) {
        return isHostEncrypted() || state.get(ENTRY).isPresent();
    }

    /** Returns the plain text of a message of either form. */
    default byte[] plain(byte[] stored) throws IOException {
        return stored != null && stored.length > 0 && stored[0] == VERSION ? decrypt(stored) : stored;
    }
}

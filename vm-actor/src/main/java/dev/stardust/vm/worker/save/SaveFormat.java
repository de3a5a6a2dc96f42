package dev.stardust.vm.worker.save;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.IOException;
import java.util.Arrays;

/** The layout of a save file, and its keys. See docs/internals/formats-memory.md. */
public final class SaveFormat {
    /** The name of the save file in a VM's directory. */
    public static final String FILE = "save";

    public static final int HEADER_BYTES = 24;

    static final int MAGIC = 0x534d4453; // "SDMS"
    static final int VERSION = 1;

    /** A record of pages. */
    static final int PAGES = 1;

    /** Completes a save whose pages had reached the disk before. */
    static final int COMMIT = 2;

    /** Completes a save that is copied elsewhere. It does not count in a VM's own file, because nothing was synced. */
    static final int COPY_COMMIT = 3;

    /** Marks the number of a page that holds only zeros and has no data in the record. */
    static final int ZERO_PAGE = 1 << 31;

    static final int PAGES_PER_RECORD = 64;
    static final int MAX_PAYLOAD_BYTES = 512 << 10;

    // A record in a buffer: the 16 bytes that precede it in the file, kind, length, nonce, payload, tag.
    static final int KIND_AT = Gcm.TAG_BYTES;
    static final int LENGTH_AT = KIND_AT + Integer.BYTES;
    static final int NONCE_AT = LENGTH_AT + Integer.BYTES;
    static final int PAYLOAD_AT = NONCE_AT + Gcm.NONCE_BYTES;
    static final int RECORD_OVERHEAD = PAYLOAD_AT - KIND_AT + Gcm.TAG_BYTES;
    static final int BUFFER_BYTES = PAYLOAD_AT + MAX_PAYLOAD_BYTES + Gcm.TAG_BYTES;

    private SaveFormat() {}

    public static byte[] newKey() {
        try (MappedMemory random = MappedMemory.anonymous(Gcm.KEY_BYTES)) {
            byte[] key = new byte[Gcm.KEY_BYTES];
            randomize(random.address(), key.length);
            NativeBuffer.copy(random.address(), key, 0, key.length);
            return key;
        }
    }

    /** Fills up to 256 bytes, for which getrandom(2) never returns fewer. */
    static void randomize(long address, int length) {
        Libc.check(Libc.C.getrandom(address, length, 0), "getrandom");
    }

    /** Derives the key of one file from the VM's key and the file's header, which has a random id. */
    static byte[] fileKey(byte[] vmKey, long header) {
        byte[] input = Arrays.copyOf(vmKey, Gcm.KEY_BYTES + HEADER_BYTES);
        NativeBuffer.copy(header, input, Gcm.KEY_BYTES, HEADER_BYTES);
        return Blake3.hash(input).toBytes();
    }

    /** Returns the key that a file has if it belongs to the VM with that key. */
    public static byte[] fileKey(byte[] vmKey, NativeFile file) throws IOException {
        try (MappedMemory header = MappedMemory.anonymous(HEADER_BYTES)) {
            file.readUpTo(0, header.address(), HEADER_BYTES);
            return fileKey(vmKey, header.address());
        }
    }
}

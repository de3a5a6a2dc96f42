package dev.stardust.chunk.format;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.HexFormat;
import java.util.Map;

/** The part of the erofs on-disk format that layers use, named as in the kernel's {@code erofs_fs.h}. */
final class Erofs {
    static final int MAGIC = 0xe0f5e1e2;
    static final int BLOCK_BITS = 12;
    static final int BLOCK_BYTES = 1 << BLOCK_BITS;

    static final int SB_MAGIC = 1024;
    static final int SB_BLKSZBITS = SB_MAGIC + 12;
    static final int SB_ROOT_NID = SB_MAGIC + 14;
    static final int SB_INOS = SB_MAGIC + 16;
    static final int SB_BLOCKS = SB_MAGIC + 36;
    static final int SB_META_BLKADDR = SB_MAGIC + 40;
    static final int SB_UUID = SB_MAGIC + 48;
    static final int SB_FEATURE_INCOMPAT = SB_MAGIC + 80;
    static final int UUID_BYTES = 16;

    /** An inode's number (nid) is its offset in these units. */
    static final int SLOT_BYTES = 32;

    static final int INODE_BYTES = 64;
    static final int I_FORMAT = 0;
    static final int I_XATTR_ICOUNT = 2;
    static final int I_MODE = 4;
    static final int I_SIZE = 8;
    static final int I_BLKADDR_OR_RDEV = 16;
    static final int I_INO = 20;
    static final int I_UID = 24;
    static final int I_GID = 28;
    static final int I_MTIME = 32;
    static final int I_NLINK = 44;

    /** An extended inode whose data is in consecutive blocks. Only such files support DAX. */
    static final char FORMAT_PLAIN = 1;
    /** An extended inode that is followed by its data. */
    static final char FORMAT_INLINE = 1 | 2 << 1;

    static final int DIRENT_BYTES = 12;
    static final int DIRENT_NAMEOFF = 8;
    static final int XATTR_HEADER_BYTES = 12;
    static final int XATTR_ALIGNMENT = 4;
    /** The namespaces of extended attributes, by {@code e_name_index}. Linux cannot read other attributes. */
    static final Map<Integer, String> XATTR_PREFIXES = Map.of(
            1, "user.", 2, "system.posix_acl_access", 3, "system.posix_acl_default", 4, "trusted.", 6, "security.");

    /** The limit of names in a layer, which is held in memory while it is converted. */
    static final int MAX_FILES = 2_000_000;

    private Erofs() {}

    static long align(long offset, int unit) {
        return (offset + unit - 1) / unit * unit;
    }

    static ByteBuffer buffer(int bytes) {
        return ByteBuffer.allocate(bytes).order(ByteOrder.LITTLE_ENDIAN);
    }

    /** Returns the {@link FileNode#version} of an inode. */
    static String version(ByteBuffer uuid, long nid) {
        byte[] bytes = new byte[UUID_BYTES];
        uuid.get(0, bytes);
        return HexFormat.of().formatHex(bytes) + ":" + nid;
    }
}

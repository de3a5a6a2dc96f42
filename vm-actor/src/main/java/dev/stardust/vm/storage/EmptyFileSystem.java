package dev.stardust.vm.storage;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.chunk.volume.DeltaVolume;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Formats a new volume with the host's e2fsprogs. */
final class EmptyFileSystem {
    /** A larger file system gets a layout whose tables take less space while it is empty. */
    private static final long SPREAD_TABLES_BYTES = 256L << 30;

    private EmptyFileSystem() {}

    /** Creates an empty ext4 file system. It has no lost+found, because databases require an empty data directory. */
    static void format(Path image, long sizeBytes) throws IOException {
        try (NativeFile file = NativeFile.create(image)) {
            file.truncate(sizeBytes);
        }
        String purpose = "to format a volume";
        List<String> mkfs = new ArrayList<>(List.of(
                Tool.ofSystem("mkfs.ext4"),
                "-q",
                "-F",
                "-m",
                "0",
                "-E",
                "lazy_itable_init=1,lazy_journal_init=1,nodiscard,root_owner=0:0"));
        if (sizeBytes > SPREAD_TABLES_BYTES) {
            mkfs.addAll(List.of("-O", "meta_bg,^resize_inode", "-G", "256"));
        }
        mkfs.add(image.toString());
        Tool.run("e2fsprogs", purpose, mkfs);
        Tool.run(
                "e2fsprogs",
                purpose,
                List.of(Tool.ofSystem("debugfs"), "-w", "-R", "rmdir lost+found", image.toString()));
    }

    /** Writes the data of a sparse image to a disk of zeros. */
    static void copy(Path image, DeltaVolume disk) throws IOException {
        try (NativeBuffer block = new NativeBuffer(DeltaVolume.BLOCK_BYTES);
                NativeFile file = NativeFile.openRead(image)) {
            long end = file.size();
            for (long at = file.nextData(0); at < end; at = file.nextData(at)) {
                for (long hole = file.nextHole(at); at < hole; at += DeltaVolume.BLOCK_BYTES) {
                    file.read(at, block.address(), DeltaVolume.BLOCK_BYTES);
                    disk.writeBlock(at / DeltaVolume.BLOCK_BYTES, block.address());
                }
            }
        }
    }
}

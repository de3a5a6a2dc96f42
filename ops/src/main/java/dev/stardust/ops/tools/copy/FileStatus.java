package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Optional;

/**
 * Describes a file at one end of a copy.
 *
 * @param path the resolved path, for a target
 * @param seconds the modification time, since 1970
 */
public record FileStatus(
        boolean exists, boolean directory, boolean link, String path, int permissions, long size, long seconds) {
    /** Describes the path of a target, and follows links. */
    public static FileStatus at(Target target) throws IOException {
        return of(target.place());
    }

    /** Describes the first file of a source, which cannot be copied afterwards. Returns empty if it cannot be read. */
    public static Optional<FileStatus> first(Source source) throws IOException {
        try {
            ArchiveRecord first = source.next();
            return first.type() == ArchiveRecord.ENTRY ? Optional.of(of(ArchiveEntry.of(first))) : Optional.empty();
        } catch (CopyException e) {
            return Optional.empty();
        }
    }

    private static FileStatus of(ArchiveEntry entry) {
        return new FileStatus(
                entry.isThere(),
                entry.isDirectory(),
                entry.isLink(),
                new String(entry.path(), StandardCharsets.UTF_8),
                entry.mode() & 0777,
                entry.size(),
                entry.seconds());
    }
}

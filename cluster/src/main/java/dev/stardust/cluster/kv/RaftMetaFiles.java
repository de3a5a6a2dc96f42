package dev.stardust.cluster.kv;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Protects the Ratis files that hold a peer's term, vote and membership. On a full disk Ratis replaces them with empty
 * files, and can then never start again. A hard link, which needs no space, preserves each file's previous content.
 */
final class RaftMetaFiles {
    private static final Logger LOG = LoggerFactory.getLogger(RaftMetaFiles.class);
    private static final String TERM = "term";

    /**
     * The backup may be a second old, and a peer must not vote twice in a term. So a restore skips far more terms than
     * can have passed.
     */
    private static final long TERMS_SKIPPED = 1_000;

    private final Path vote;
    private final Path members;

    RaftMetaFiles(RaftSettings settings) {
        Path directory =
                settings.storageDir().resolve(settings.groupId().toString()).resolve("current");
        vote = directory.resolve("raft-meta");
        members = directory.resolve("raft-meta.conf");
    }

    /** Updates the backups. Call every second. */
    void backUp() {
        for (Path file : List.of(vote, members)) {
            Path next = Path.of(file + ".next");
            try {
                if (Files.exists(file) && !(Files.exists(backupOf(file)) && Files.isSameFile(file, backupOf(file)))) {
                    Files.deleteIfExists(next);
                    // Check the size through the new link, because Ratis may replace the original at any time.
                    if (Files.size(Files.createLink(next, file)) > 0) {
                        AtomicWrite.to(backupOf(file)).durable().publish(next);
                    }
                }
            } catch (IOException | UnsupportedOperationException e) {
                LOG.debug("cannot back up {}", file, e);
            }
        }
    }

    /** Restores emptied files before the server starts. Membership changes after the backup are in the log. */
    void repair() throws IOException {
        if (isEmptied(members)) {
            AtomicWrite.to(members).durable().write(Files.readAllBytes(backupOf(members)));
        }
        if (isEmptied(vote)) {
            Properties before = new Properties();
            before.load(new StringReader(Files.readString(backupOf(vote))));
            long term = Long.parseLong(before.getProperty(TERM)) + TERMS_SKIPPED;
            AtomicWrite.to(vote).durable().write(TERM + "=" + term + "\nvotedFor=\n");
            LOG.warn("{} was empty, probably because the disk was full: this peer continues in term {}", vote, term);
        }
    }

    private static boolean isEmptied(Path file) throws IOException {
        return Files.exists(backupOf(file)) && Files.exists(file) && Files.size(file) == 0;
    }

    private static Path backupOf(Path file) {
        return Path.of(file + ".kept");
    }
}

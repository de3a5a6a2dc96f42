package dev.stardust.cluster.registry;

import java.io.IOException;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Ratis's files of a peer's term and vote, and of the members. On a full disk Ratis puts an empty file in the place of either, and
 * never starts again. A second name, which takes no space, keeps what each had before.
 */
final class RaftMetaFiles {
    private static final Logger LOG = LoggerFactory.getLogger(RaftMetaFiles.class);
    private static final String TERM = "term";

    /** What is kept may be a second old, and a peer must not vote twice in a term: so it leaves out far more than can have passed. */
    private static final long TERMS_SKIPPED = 1_000;

    private final Path vote;
    private final Path members;

    RaftMetaFiles(RaftSettings settings) {
        Path folder =
                settings.storageDir().resolve(settings.groupId().toString()).resolve("current");
        vote = folder.resolve("raft-meta");
        members = folder.resolve("raft-meta.conf");
    }

    /** To be called every second. */
    void keep() {
        for (Path file : List.of(vote, members)) {
            Path next = Path.of(file + ".next");
            try {
                if (Files.exists(file) && !(Files.exists(kept(file)) && Files.isSameFile(file, kept(file)))) {
                    Files.deleteIfExists(next);
                    // Looked at by its new name: Ratis may put another in its place at any time.
                    if (Files.size(Files.createLink(next, file)) > 0) {
                        DurableFiles.publish(next, kept(file));
                    }
                }
            } catch (IOException | UnsupportedOperationException e) {
                LOG.debug("{} is not kept", file, e);
            }
        }
    }

    /** Before a server starts. Later members than the kept ones are in its log. */
    void mend() throws IOException {
        if (isEmptied(members)) {
            DurableFiles.replace(members, Files.readAllBytes(kept(members)));
        }
        if (isEmptied(vote)) {
            Properties before = new Properties();
            before.load(new StringReader(Files.readString(kept(vote))));
            long term = Long.parseLong(before.getProperty(TERM)) + TERMS_SKIPPED;
            DurableFiles.replace(vote, (TERM + "=" + term + "\nvotedFor=\n").getBytes(StandardCharsets.UTF_8));
            LOG.warn("{} was emptied, as by a full disk: this peer goes on in term {}", vote, term);
        }
    }

    private static boolean isEmptied(Path file) throws IOException {
        return Files.exists(kept(file)) && Files.exists(file) && Files.size(file) == 0;
    }

    private static Path kept(Path file) {
        return Path.of(file + ".kept");
    }
}

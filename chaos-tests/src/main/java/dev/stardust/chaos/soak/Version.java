package dev.stardust.chaos.soak;

import dev.stardust.chaos.External;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.tools.build.BuildCache;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * A built checkout of Stardust. Tests use it to run the nodes and CLI of different versions side by side.
 *
 * @param home the checkout's directory
 */
public record Version(Path home, String classPath) {
    /** The newest earlier release, from which a cluster is upgraded while it runs. */
    public static final String LATEST = "0.4";

    /** The newest release whose cluster must be stopped for an upgrade. */
    public static final String STOPPED = "0.3";

    /** The releases from which {@code soak upgrade} starts, oldest first. */
    static final List<String> RELEASED = List.of(STOPPED, LATEST);

    static final int COMMAND_S = 300;

    private static final Map<String, String> COMMITS = Map.of(STOPPED, "35eb6d87", LATEST, "e2f34fb8");
    private static final int GIT_S = 120;
    private static final String ARCHIVE = "-XX:SharedArchiveFile=";
    private static final String HOME = "-Dstardust.home=";

    /** Replaces the commit hash of each release in a user's text by the release's name. */
    static String withReleaseNames(String text) {
        String named = text;
        for (String release : RELEASED) {
            named = named.replace(COMMITS.get(release), release);
        }
        return named;
    }

    /** The current version. */
    public static Version today() {
        return new Version(Installation.home().toAbsolutePath(), Installation.classPath());
    }

    /** The built checkout in a directory. */
    public static Version in(Path directory) throws IOException {
        Path classPath = directory.resolve("ops").resolve("target").resolve("classpath");
        return new Version(
                directory.toAbsolutePath(), Files.readString(classPath).strip());
    }

    /** Returns a release, such as {@link #LATEST}, from the user's cache. The first use builds it, which takes minutes. */
    public static Version released(String release) throws IOException {
        ReleaseCache cache =
                new ReleaseCache(Installation.home(), BuildCache.directory().resolve("releases"));
        return in(cache.get(COMMITS.get(release)));
    }

    /** Whether its directory is a checkout of this release. */
    boolean isAt(String release) {
        return External.run(GIT_S, List.of("git", "-C", home.toString(), "rev-parse", "HEAD"))
                .startsWith(COMMITS.get(release));
    }

    /** Converts a node command line of the current version into one for this version. */
    public List<String> node(List<String> today) {
        List<String> command = new ArrayList<>();
        for (String word : today) {
            boolean isClassPath =
                    !command.isEmpty() && command.get(command.size() - 1).equals("-cp");
            if (isClassPath) {
                command.add(classPath);
            } else if (word.startsWith(HOME)) {
                command.add(HOME + home);
            } else if (word.startsWith(ARCHIVE)) {
                command.add(ARCHIVE + home.resolve("ops/target/archives/node.jsa"));
            } else {
                command.add(word);
            }
        }
        return command;
    }

    /** Runs this version's CLI against a node and returns the output. Fails if the command fails. */
    public String run(Member asked, Path tokenFile, String... words) {
        return External.run(COMMAND_S, command(asked, tokenFile, words));
    }

    List<String> command(Member asked, Path tokenFile, String... words) {
        List<String> command = new ArrayList<>(List.of("env", "STARDUST_TOKEN_FILE=" + tokenFile));
        command.add("STARDUST_NODE=" + asked.address() + ":" + asked.portBase());
        command.add(home.resolve("stardust").toString());
        command.addAll(List.of(words));
        return command;
    }
}

package dev.stardust.ops.cli.guest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.root.CliRun;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Checks the rules of {@code docker cp} and {@code cp -a} for copies into a guest, out of a guest and between guests.
 */
@Timeout(60)
class CopyCommandTest {
    /**
     * One rule per line: a shell script that prepares the directories "from" and "to"; the arguments of cp; the
     * expected contents of "to". An expectation that starts with "!" is part of an error message, and "to" must then be
     * unchanged.
     */
    private static final String RULES =
            """
            printf 1 >from/f                                    | from/f to/new          | new=1
            printf 1 >from/f                                    | from/f to/new/         | !omit the trailing
            printf 1 >from/f                                    | from/f to/no/new       | !the parent directory of
            printf 1 >from/f; printf old >to/f2                 | from/f to/f2           | f2=1
            printf 1 >from/f; printf old >to/f2                 | from/f to/f2/          | !is not a directory
            printf 1 >from/f; mkdir to/d                        | from/f to/d            | d/ d/f=1
            printf 1 >from/f; mkdir to/d                        | from/f to/d/           | d/ d/f=1
            printf 1 >from/f; mkdir to/d                        | from/f to/d/.          | d/ d/f=1
            printf 1 >from/f; mkdir -p to/d/f                   | from/f to/d            | !s a directory
            mkdir -p from/d/s; printf 1 >from/d/s/f             | from/d to/new          | new/ new/s/ new/s/f=1
            mkdir -p from/d/s; printf 1 >from/d/s/f             | from/d to/new/         | new/ new/s/ new/s/f=1
            mkdir -p from/d/s; printf 1 >from/d/s/f             | from/d to/no/new       | !the parent directory of
            mkdir -p from/d/s; printf 1 >from/d/s/f             | from/d/. to/new        | new/ new/s/ new/s/f=1
            mkdir from/d; printf 1 >from/d/f; mkdir to/e        | from/d to/e            | e/ e/d/ e/d/f=1
            mkdir from/d; printf 1 >from/d/f; mkdir to/e        | from/d/ to/e           | e/ e/d/ e/d/f=1
            mkdir from/d; printf 1 >from/d/f; mkdir to/e        | from/d/. to/e          | e/ e/f=1
            mkdir from/d; printf 1 >from/d/f; mkdir to/e        | -r from/d to/e         | e/ e/f=1
            mkdir from/d; printf 1 >from/d/f                    | -r from/d to/no/new    | no/ no/new/ no/new/f=1
            mkdir from/d; printf 1 >to/f                        | from/d to/f            | !cannot overwrite a file with a directory
            mkdir from/d; mkdir to/e; printf 1 >to/e/d          | from/d to/e            | !ot a directory
            mkdir -p from/d to/e/d; printf 1 >to/e/d/old        | from/d to/e            | e/ e/d/ e/d/old=1
            mkdir from/d                                        | from/d to/new          | new/
            printf 1 >from/f; ln -s f from/l                    | from/l to/new          | new->f
            printf 1 >from/f; ln -s f from/l                    | -L from/l to/new       | new=1
            printf 1 >from/f; ln -s f from/l; mkdir to/d        | -L from/l to/d         | d/ d/l=1
            mkdir from/d; printf 1 >from/d/f; ln -s d from/l    | from/l/. to/new        | new/ new/f=1
            mkdir from/d; ln -s /no/where from/d/l              | from/d to/new          | new/ new/l->/no/where
            printf 1 >from/f; mkdir to/d; ln -s d to/l          | from/f to/l            | d/ d/f=1 l->d
            printf 1 >from/f; printf 2 >to/g; ln -s g to/l      | from/f to/l            | g=1 l->g
            printf 1 >from/f; mkdir to/d; ln -s /etc to/d/f     | from/f to/d            | d/ d/f=1
            mkdir from/d; mkdir to/e; ln -s /etc to/e/d         | from/d to/e            | !ot a directory
            mkdir from/d; cd from/d; printf 1 >a; mkfifo p      | from/d to/new          | new/ new/a=1
            mkdir from/d; cd from/d; printf 1 >"$(printf 'a\\377 \\nb')" | from/d to/new  | new/ new/a\u00ff \\nb=1
            :                                                   | /proc/sys/kernel/ostype to/new | new=Linux\\n
            :                                                   | from/no to/new         | !from/no
            """;

    /** A rule in one direction. */
    private record Case(String prepared, List<String> words, String expected, boolean fromGuest, boolean toGuest) {
        @Override
        public String toString() {
            return prepared + "; cp " + String.join(" ", words) + (fromGuest ? ", from a guest" : "")
                    + (toGuest ? ", to a guest" : "");
        }
    }

    @TempDir
    static Path directory;

    private static AgentServer agent;
    private static int cases;

    @BeforeAll
    static void start() throws Exception {
        agent = new AgentServer(directory);
    }

    @AfterAll
    static void end() {
        agent.close();
    }

    static Stream<Case> rules() {
        return RULES.lines().flatMap(line -> {
            String[] columns =
                    Arrays.stream(line.split("\\|")).map(String::strip).toArray(String[]::new);
            List<String> words = List.of(columns[1].split(" "));
            return Stream.of(
                    new Case(columns[0], words, columns[2], false, true),
                    new Case(columns[0], words, columns[2], true, false),
                    new Case(columns[0], words, columns[2], true, true));
        });
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("rules")
    void copiesByTheRules(Case rule) throws Exception {
        Path here = Files.createDirectory(directory.resolve("case-" + cases++));
        Path to = Files.createDirectory(here.resolve("to"));
        Files.createDirectory(here.resolve("from"));
        sh(here, rule.prepared());
        String before = tree(to);

        CliRun run = cp(here, rule);

        if (rule.expected().startsWith("!")) {
            assertEquals(CliException.REFUSED, run.code(), run.err());
            assertTrue(run.err().contains(rule.expected().substring(1)), run.err());
            assertEquals(before, tree(to), "a copy that failed changes nothing");
        } else {
            assertEquals(0, run.code(), run.err());
            assertEquals(rule.expected(), tree(to));
            assertEquals(rule.prepared().contains("mkfifo"), run.err().contains("skipping "), run.err());
        }
    }

    private static CliRun cp(Path here, Case rule) {
        List<String> words = new ArrayList<>(rule.words());
        int source = words.size() - 2;
        words.set(source, (rule.fromGuest() ? "web:" : "") + absolute(here, words.get(source)));
        words.set(source + 1, (rule.toGuest() ? "web:" : "") + absolute(here, words.get(source + 1)));
        words.add(0, "cp");
        return agent.run(words.toArray(String[]::new));
    }

    private static String absolute(Path here, String path) {
        return path.startsWith("/") ? path : here + "/" + path;
    }

    private static String sh(Path here, String script) throws Exception {
        Process sh = new ProcessBuilder("sh", "-c", script)
                .directory(here.toFile())
                .redirectErrorStream(true)
                .start();
        String said = new String(sh.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
        assertEquals(0, sh.waitFor(), said);
        return said;
    }

    /** Lists a tree in sorted order: directories with a slash, links with their target, files with their content. */
    private static String tree(Path to) throws Exception {
        return sh(
                        to,
                        "find . -mindepth 1 -print0 | LC_ALL=C sort -z |"
                                + " xargs -0 -r sh -c 'for f; do n=${f#./}; if [ -L \"$f\" ]; then printf \"%s->%s\\0\" \"$n\""
                                + " \"$(readlink \"$f\")\"; elif [ -d \"$f\" ]; then printf \"%s/\\0\" \"$n\"; else"
                                + " printf \"%s=\" \"$n\"; cat \"$f\"; printf \"\\0\"; fi; done' tree")
                .replaceAll("\0$", "")
                .replace('\0', ' ')
                .replace("\n", "\\n");
    }

    @Test
    void preservesMetadataButDropsSetuidBitsFromAGuest() throws Exception {
        Path here = Files.createDirectory(directory.resolve("kept"));
        sh(
                here,
                "mkdir d; cd d; printf x >a; ln a b; chmod 4741 a; truncate -s 64M s; printf end >>s; mkdir r; touch r/f;"
                        + " chmod 555 r; touch -h -d '2001-02-03 04:05:06.789' a s r .");
        String kept =
                "stat -c '%n %a %h %Y' . a b r r/f s; stat -c '%b' s; cmp s " + here + "/d/s; tail -c 4 s | tr '\\0' 0";
        String before = sh(here.resolve("d"), kept);
        assertTrue(before.contains("a 4741 2 981173106"), before);

        assertEquals(0, agent.run("cp", here + "/d", "web:" + here + "/in").code());
        assertEquals(before, sh(here.resolve("in"), kept));
        assertEquals(0, agent.run("cp", "web:" + here + "/in", here + "/out").code());
        assertEquals(before.replace(" 4741 ", " 741 "), sh(here.resolve("out"), kept));
    }

    @Test
    void archiveOptionPreservesOwners() throws Exception {
        Path here = Files.createDirectory(directory.resolve("owners"));
        boolean root = sh(here, "printf x >f; id -u").strip().equals("0");
        String other = root ? "12345:54321" : sh(here, "echo $(id -u):$(id -g)").strip();
        sh(here, "chown " + other + " f");
        agent.run("cp", here + "/f", "web:" + here + "/mine");
        agent.run("cp", "-a", here + "/f", "web:" + here + "/theirs");
        String own = sh(here, "echo $(id -u):$(id -g)").strip();
        assertEquals(own + "\n" + other + "\n", sh(here, "stat -c %u:%g mine theirs"));
    }

    @Test
    void rejectsACopyBetweenTwoLocalPaths() {
        CliRun run = agent.run("cp", "a", "b");
        assertEquals(CliException.USAGE, run.code());
        assertTrue(run.err().contains("VM:/path"), run.err());
    }
}

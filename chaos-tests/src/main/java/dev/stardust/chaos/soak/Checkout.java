package dev.stardust.chaos.soak;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.LabCache;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A snapshot of the files in a git checkout, which decides whether the result of a soak part is still valid.
 *
 * <p>A part depends on every file that git does not ignore, except test classes and the manual. Those optional files
 * count only if the part names them, or Java code that the part depends on does.
 */
final class Checkout {
    private static final int GIT_S = 60;
    private static final Pattern MANUAL = Pattern.compile("docs/.*|(benchmarks/)?[^/]*\\.md");
    private static final Pattern TEST_SOURCE = Pattern.compile(".*/src/test/java/.*Test\\.java");

    /** A message that suggests running a test does not use that test. */
    private static final Pattern TEST_NAME = Pattern.compile("\\b(?<!stardust test --only )([A-Z]\\w*Test)\\b");

    /** A string that holds only a path. Messages that refer the user to a page do not match. */
    static final Pattern MANUAL_PATH = Pattern.compile("\"[./]*(docs[\\w./-]*|[\\w/-]+\\.md)\"");

    /** All parts run through this package, so {@link SoakPart#pages} lists the pages that it reads for each. */
    static final String SOAK_COMMANDS = "chaos-tests/src/main/java/dev/stardust/chaos/soak/";

    private final Path home;
    private final String head;
    private final Set<String> uncommitted = new TreeSet<>();
    private final Map<String, String> digests = new TreeMap<>();
    private final List<String> pages;
    private final List<String> tests;

    /** The optional files that each Java file names. */
    private final Map<String, List<String>> references = new HashMap<>();

    Checkout(Path home) throws IOException {
        this.home = home;
        try {
            head = git("rev-parse --short=8 HEAD").get(0).strip();
        } catch (ToolException e) {
            throw new ToolException(
                    ToolException.REFUSED,
                    "cannot find the commit of " + home + ": run this command in a git clone",
                    e);
        }
        uncommitted.addAll(git("diff -z --name-only --no-renames HEAD"));
        uncommitted.addAll(git("ls-files -z --others --exclude-standard"));
        List<String> paths = git("ls-files -z --cached --others --exclude-standard").stream()
                .filter(path -> Files.isRegularFile(home.resolve(path)))
                .toList();
        pages = paths.stream().filter(MANUAL.asMatchPredicate()).toList();
        tests = paths.stream().filter(TEST_SOURCE.asMatchPredicate()).toList();
        for (String path : paths) {
            Path file = home.resolve(path);
            digests.put(path, LabCache.digest(List.of("executable=" + Files.isExecutable(file)), List.of(file)));
            if (path.endsWith(".java")) {
                references.put(path, namedBy(path));
            }
        }
    }

    /** Returns the commit. If the files differ from it, a plus sign and a hash of the differences follow. */
    String commit() throws IOException {
        return uncommitted.isEmpty()
                ? head
                : head + "+" + digest(List.of(), uncommitted).substring(0, 6);
    }

    /** Returns a hash of the part's command and of the files that it depends on. */
    String fingerprint(SoakPart part) throws IOException {
        List<String> texts = new ArrayList<>(part.arguments());
        if (part.clonesHead() && !uncommitted.stream().allMatch(Checkout::isOptional)) {
            // The clone has other code, so its result must not count once these changes are committed.
            texts.add(head);
        }
        return digest(texts, dependencies(part));
    }

    /** Returns the sorted paths of the files that a part depends on. */
    Set<String> dependencies(SoakPart part) {
        Set<String> found = new TreeSet<>(digests.keySet());
        pages.forEach(found::remove);
        tests.forEach(found::remove);
        part.pages().stream().flatMap(this::pagesAt).forEach(found::add);
        part.arguments().stream().flatMap(this::testsNamedIn).forEach(found::add);
        Deque<String> unvisited = new ArrayDeque<>(found);
        while (!unvisited.isEmpty()) {
            for (String named : references.getOrDefault(unvisited.remove(), List.of())) {
                if (found.add(named)) {
                    unvisited.add(named);
                }
            }
        }
        return found;
    }

    private static boolean isOptional(String path) {
        return MANUAL.matcher(path).matches() || TEST_SOURCE.matcher(path).matches();
    }

    private List<String> namedBy(String source) throws IOException {
        List<String> named = new ArrayList<>();
        for (String line : Files.readAllLines(home.resolve(source), StandardCharsets.ISO_8859_1)) {
            if (line.contains("Test") && !line.matches("\\s*(\\* |//|/\\*\\*).*")) {
                testsNamedIn(line).forEach(named::add);
            }
            if (line.contains("\"") && !source.startsWith(SOAK_COMMANDS)) {
                matches(MANUAL_PATH, line).flatMap(this::pagesAt).forEach(named::add);
            }
        }
        return named;
    }

    private Stream<String> pagesAt(String prefix) {
        return pages.stream().filter(page -> page.startsWith(prefix));
    }

    private Stream<String> testsNamedIn(String text) {
        return matches(TEST_NAME, text).map(name -> "/" + name + ".java").flatMap(suffix -> tests.stream()
                .filter(test -> test.endsWith(suffix)));
    }

    private static Stream<String> matches(Pattern pattern, String text) {
        return pattern.matcher(text).results().map(match -> match.group(1));
    }

    private String digest(List<String> texts, Collection<String> paths) throws IOException {
        Stream<String> files = paths.stream().map(path -> path + " " + digests.getOrDefault(path, "deleted"));
        return LabCache.digest(Stream.concat(texts.stream(), files).toList(), List.of());
    }

    /** Returns the NUL-separated fields of git's output. */
    private List<String> git(String arguments) {
        // A warning would become part of a file name.
        String output = External.run(
                GIT_S, List.of("sh", "-c", "git -C \"$1\" " + arguments + " 2>/dev/null", "sh", home.toString()));
        String decoded = new String(output.getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
        return decoded.isEmpty() ? List.of() : List.of(decoded.split("\0"));
    }
}

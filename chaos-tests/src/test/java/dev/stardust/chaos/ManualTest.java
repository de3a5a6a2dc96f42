package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** Checks the links and line lengths of all Markdown files, and the manual pages that source files refer to. */
class ManualTest {
    private static final Path ROOT = Cli.home();
    private static final int MAX_LINE_LENGTH = 120;
    private static final Pattern LINK = Pattern.compile("\\]\\((?![a-z]+:)([^)#\\s]*)(?:#([^)\\s]*))?\\)");
    private static final Pattern PAGE_IN_SOURCE = Pattern.compile("(?<![\\w-])(docs/[\\w/-]+\\.md)(?:#([\\w-]+))?");

    /** Pages of other projects that comments cite. */
    private static final Set<String> EXTERNAL_PAGES = Set.of("docs/vsock.md");

    @Test
    void relativeLinksAndAnchorsResolve() throws IOException {
        List<String> broken = new ArrayList<>();
        int links = 0;
        for (Path page : files(".*\\.md")) {
            String text = String.join("\n", linesOutsideCodeBlocks(page)).replaceAll("`[^`\n]*`", "");
            for (MatchResult link : LINK.matcher(text).results().toList()) {
                Path target = link.group(1).isEmpty() ? page : page.resolveSibling(link.group(1));
                if (!resolves(target, link.group(2))) {
                    broken.add(ROOT.relativize(page) + ": " + link.group().substring(1));
                }
                links++;
            }
        }
        assertTrue(links > 0, "found no links");
        assertEquals("", String.join("\n", broken));
    }

    @Test
    void pagesNamedInSourceFilesExist() throws IOException {
        List<String> broken = new ArrayList<>();
        int references = 0;
        for (Path source : files("stardust|.*\\.(java|c|h|S|sh|xml|yaml|conf)")) {
            Matcher page = PAGE_IN_SOURCE.matcher(Files.readString(source, StandardCharsets.ISO_8859_1));
            while (page.find()) {
                if (!EXTERNAL_PAGES.contains(page.group(1)) && !resolves(ROOT.resolve(page.group(1)), page.group(2))) {
                    broken.add(ROOT.relativize(source) + ": " + page.group());
                }
                references++;
            }
        }
        assertTrue(references > 0, "found no references");
        assertEquals("", String.join("\n", broken));
    }

    @Test
    void proseLinesHaveAtMost120Characters() throws IOException {
        List<String> tooLong = new ArrayList<>();
        for (Path page : files(".*\\.md")) {
            for (String line : linesOutsideCodeBlocks(page)) {
                if (!line.stripLeading().startsWith("|") && line.codePointCount(0, line.length()) > MAX_LINE_LENGTH) {
                    tooLong.add(ROOT.relativize(page) + ": " + line);
                }
            }
        }
        assertEquals("", String.join("\n", tooLong));
    }

    private static boolean resolves(Path target, String anchor) throws IOException {
        return Files.exists(target) && (anchor == null || anchors(target).contains(anchor));
    }

    /** Returns the anchors that GitHub derives from the headings of a page. */
    private static Set<String> anchors(Path page) throws IOException {
        Set<String> anchors = new HashSet<>();
        for (String line : linesOutsideCodeBlocks(page)) {
            if (line.matches("#+ .*")) {
                String anchor = line.replaceFirst("#+ ", "")
                        .replaceAll("\\]\\([^)]*\\)", "")
                        .toLowerCase(Locale.ROOT)
                        .replaceAll("[^\\p{L}\\p{N} _-]", "")
                        .replace(' ', '-');
                String unique = anchor;
                for (int repeat = 1; !anchors.add(unique); repeat++) {
                    unique = anchor + "-" + repeat;
                }
            }
        }
        return anchors;
    }

    private static List<String> linesOutsideCodeBlocks(Path page) throws IOException {
        List<String> lines = new ArrayList<>();
        boolean inCodeBlock = false;
        for (String line : Files.readAllLines(page)) {
            if (line.stripLeading().startsWith("```")) {
                inCodeBlock = !inCodeBlock;
            } else if (!inCodeBlock) {
                lines.add(line);
            }
        }
        return lines;
    }

    /** Returns the project's files whose names match, without build output and hidden directories. */
    private static List<Path> files(String namePattern) throws IOException {
        List<Path> found = new ArrayList<>();
        Files.walkFileTree(ROOT, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult preVisitDirectory(Path directory, BasicFileAttributes attributes) {
                boolean skip = !directory.equals(ROOT)
                        && directory.getFileName().toString().matches("target|\\..*");
                return skip ? FileVisitResult.SKIP_SUBTREE : FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) {
                if (file.getFileName().toString().matches(namePattern)) {
                    found.add(file);
                }
                return FileVisitResult.CONTINUE;
            }
        });
        assertTrue(!found.isEmpty(), "no file matches " + namePattern);
        return found;
    }
}

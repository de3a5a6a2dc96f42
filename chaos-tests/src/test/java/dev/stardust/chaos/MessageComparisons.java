package dev.stardust.chaos;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Finds code that compares a message: a string named like one, or any string with a phrase. Classes named {@code
 * Old*} may do that to understand stored data and saved guests.
 */
final class MessageComparisons {
    /** Why a comparison is accepted, and a part of each such finding of {@link #in}. */
    private static final Map<String, List<String>> ACCEPTED = Map.of(
            "the text is from the JDK, the kernel or another program",
            List.of(
                    "No space left",
                    "Broken pipe",
                    "Permission denied",
                    "HTTP/",
                    "\"alert\"",
                    "\"bytes \"",
                    "already in the process of unplug",
                    "guest-reset",
                    "devtmpfs",
                    "Linux amd64",
                    "\"table ip \"",
                    "FIREWALLD",
                    "ExtFiles: ",
                    "BootCatalog: ",
                    "KernelPanic: ",
                    "DocumentParser: ",
                    "RepeatedWarnings: "),
            "the text is a keyword of a format or protocol, or a documented value of an API field",
            List.of(
                    "Authenticator: ",
                    "LoginCommand: ",
                    "ShimConnection: ",
                    "MigrationTag: ",
                    "SigningKey: ",
                    "KeyedChain: ",
                    "Template: ",
                    "GuestLog: ",
                    "(Snapshots."),
            "it decodes the three fixed reasons that are the codes of the worker protocol",
            List.of("EndCause: "),
            "the operand is no message",
            List.of("GuardPlan: ", "RebalancePlan: "),
            "it only detects that a text has changed",
            List.of("HostEncryption: .equals(problem)", "failure.equals(lastFailure", "reason.equals(record.reason"),
            "it only shortens a text for display",
            List.of("BackgroundNode: ", "DiskFile: ", "EventsCommand: "),
            "the demo checks what users see",
            List.of("Checker: "));

    private static final String MESSAGE = "(?:Causes\\.text\\([\\w.()]*\\)|\"(?:message|reason)\"\\)\\.asText\\(\\)"
            + "|\\b(?:getMessage|message|reason|problem|why|error|failure|detail|said|event\\.text)(?:\\(\\))?)";
    private static final String TEST =
            "\\.(?:equals|equalsIgnoreCase|startsWith|endsWith|contains|matches|matcher|indexOf|split)\\(";
    private static final String LITERAL = "\"(?:[^\"\\\\]|\\\\.)*+\"";
    private static final Pattern PHRASE = Pattern.compile("[A-Za-z]{2}:? [A-Za-z]{2}|^\" [a-z]{3,}|[a-z]{3}:? \"$");
    private static final List<String> KEYWORDS = List.of(
            ".equals",
            "With(",
            ".contains(",
            ".match",
            ".indexOf(",
            ".split(",
            "switch ",
            "case ",
            "String ",
            "quote(");
    private static final Pattern CONSTANT = Pattern.compile("String ([A-Z_]+) = (" + LITERAL + ")");
    private static final Pattern OF_MESSAGE = Pattern.compile(MESSAGE + "\\)?" + TEST + "(?:" + LITERAL + "|[\\w.]*)|"
            + TEST + "(?:[\\w.()]*\\.)?" + MESSAGE + "\\)|switch \\((?:[\\w.()]*\\.)?" + MESSAGE + "[) ]");
    private static final String OPERAND = "(" + LITERAL + "|\\b(?:[A-Z]\\w*\\.)?[A-Z_]{2,}\\b)";
    private static final Pattern WITH_TEXT = Pattern.compile(
            TEST + OPERAND + "|" + OPERAND + "\\.equals\\(|case " + OPERAND + "|Pattern\\.quote\\(" + OPERAND);

    private MessageComparisons() {}

    /** Returns the comparisons in the product's main sources that are not accepted. */
    static List<String> inProduct(Path home) throws IOException {
        Map<String, String> sources = new TreeMap<>();
        try (Stream<Path> modules = Files.list(home)) {
            for (Path module :
                    modules.filter(path -> !path.endsWith("chaos-tests")).toList()) {
                Path root = module.resolve("src/main/java");
                try (Stream<Path> files = Files.isDirectory(root) ? Files.walk(root) : Stream.empty()) {
                    for (Path file : files.filter(Files::isRegularFile).toList()) {
                        sources.merge(
                                file.getFileName().toString().replace(".java", ""),
                                Files.readString(file),
                                String::concat);
                    }
                }
            }
        }
        if (!sources.containsKey("EndCause")) {
            throw new IOException("the product's sources are not in " + home);
        }
        return in(sources).stream()
                .filter(found ->
                        ACCEPTED.values().stream().flatMap(List::stream).noneMatch(found::contains))
                .toList();
    }

    /** Returns {@code CLASS: CODE} for each comparison in the sources, which are keyed by class name. */
    static List<String> in(Map<String, String> sources) {
        Map<String, String> code = new TreeMap<>();
        Set<String> phrases = new HashSet<>();
        sources.forEach((type, source) -> {
            String flat = statements(source);
            code.put(type, flat);
            CONSTANT.matcher(flat)
                    .results()
                    .filter(constant -> PHRASE.matcher(constant.group(2)).find())
                    .forEach(constant -> phrases.add(type + "." + constant.group(1)));
        });
        code.keySet().removeIf(type -> type.startsWith("Old"));
        List<String> found = new ArrayList<>();
        code.forEach((type, flat) -> {
            OF_MESSAGE.matcher(flat).results().forEach(match -> found.add(type + ": " + match.group()));
            for (Matcher match = WITH_TEXT.matcher(flat); match.find(); ) {
                String operand = Stream.of(match.group(1), match.group(2), match.group(3), match.group(4))
                        .filter(group -> group != null)
                        .findFirst()
                        .orElseThrow();
                boolean isPhrase = operand.startsWith("\"")
                        ? PHRASE.matcher(operand).find()
                        : phrases.contains(operand) || phrases.contains(type + "." + operand);
                if (isPhrase) {
                    found.add(type + ": " + match.group());
                }
            }
        });
        return found;
    }

    /** Joins the lines of each statement. Only statements with a keyword are kept, because the patterns are slow. */
    private static String statements(String source) {
        StringBuilder kept = new StringBuilder();
        StringBuilder statement = new StringBuilder();
        for (String line : source.lines().map(String::strip).toList()) {
            if (line.startsWith("*") || line.startsWith("/")) {
                continue;
            }
            statement.append(line.startsWith(".") ? "" : " ").append(line);
            if (line.endsWith(";") || line.endsWith("{")) {
                if (KEYWORDS.stream().anyMatch(keyword -> statement.indexOf(keyword) >= 0)) {
                    kept.append(statement.toString().replace("( ", "(")).append('\n');
                }
                statement.setLength(0);
            }
        }
        return kept.append(statement).toString();
    }
}

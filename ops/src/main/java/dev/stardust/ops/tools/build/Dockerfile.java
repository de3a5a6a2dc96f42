package dev.stardust.ops.tools.build;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Finds the stages of a Dockerfile and the images that they use, and adapts its text to buildah's cache. The builder
 * interprets everything else.
 */
public final class Dockerfile {
    private static final Pattern ESCAPE = Pattern.compile("(?i)\\A(?:#[^\\n]*=[^\\n]*\\n){0,3}?#\\s*escape\\s*=\\s*`");
    private static final Pattern VARIABLE = Pattern.compile("\\$(?:(\\w+)|\\{(\\w+)(?::([-+])([^}]*))?})");
    private static final Pattern SOURCE = Pattern.compile("--from=(\\S+)|--mount=(?:\\S*,)?from=([^,\\s]+)\\S*");
    private static final Pattern HEREDOC = Pattern.compile("(?i)^(?:RUN|COPY|ADD)\\s.*?(?<!\\S)<<-?[\"']?(\\w+)");
    private static final int MAX_NAME = 1_000;
    private static final int KEY_DIGITS = 16;

    private final Map<String, String> arguments;
    private final Map<String, String> variables = new HashMap<>();
    private final Set<String> stages = new HashSet<>(Set.of("scratch"));
    private final Map<String, String> images = new LinkedHashMap<>();
    private final List<String> lines = new ArrayList<>();

    /** The ARG instructions before the first stage, the last one first. */
    private final List<String> globals = new ArrayList<>();

    private String stage;

    private Dockerfile(Map<String, String> arguments) {
        this.arguments = arguments;
    }

    /** Reads a Dockerfile up to the end of the stage {@code target}, or all of it if that is empty. */
    public static Dockerfile parse(String text, Map<String, String> arguments, String target) {
        Dockerfile file = new Dockerfile(arguments);
        file.readUpTo(text.replace("\uFEFF", ""), target);
        if (!target.isEmpty() && !target.equalsIgnoreCase(file.stage)) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the Dockerfile has no stage " + target + ": check the target of the build");
        }
        return file;
    }

    /**
     * Returns the text that ends with the target and these labels. With buildah's own {@code --target} and {@code --label},
     * a cached build gets the labels of an earlier one.
     */
    String text(Map<String, String> labels) {
        String step = new TreeMap<>(labels)
                .entrySet().stream()
                        .map(label -> " " + quote(label.getKey()) + "=" + quote(label.getValue()))
                        .collect(Collectors.joining("", "LABEL", "\n"));
        return String.join("\n", lines) + "\n" + (labels.isEmpty() ? "" : step);
    }

    static boolean hasLineBreak(String text) {
        return text.contains("\n") || text.contains("\r");
    }

    private static String quote(String text) {
        if (hasLineBreak(text)) {
            throw new ClusterException(ErrorCode.USAGE, "a label of the build has a line break: remove it");
        }
        return "'" + text.replace("'", "'\"'\"'") + "'";
    }

    /** Returns the name of each image in FROM, {@code --from} and {@code --mount}, by its text before ARGs are replaced. */
    public Map<String, String> images() {
        return images;
    }

    /**
     * Returns a step whose name changes with the values of a stage's ARG instruction. The cache of buildah 1.28 compares only
     * the names of arguments, so an ENV step would keep an old value. The image's history shows the step, which therefore
     * depends on no argument of another stage.
     */
    private String cacheKey(String instruction) {
        List<String> inputs = new ArrayList<>(List.of(instruction));
        Set<String> names = namesIn(instruction);
        for (String global : globals) {
            if (!Collections.disjoint(names, namesIn(global.replaceAll("=\\S*", "")))) {
                inputs.add(global);
                names.addAll(namesIn(global));
            }
        }
        names.stream()
                .filter(arguments::containsKey)
                .sorted()
                .forEach(name -> inputs.add(name + "=" + arguments.get(name)));
        return "ARG STARDUST_CACHE_" + Sha256.of(String.join("\0", inputs)).substring(0, KEY_DIGITS) + "=1";
    }

    /** Returns the words of an ARG instruction that may be the name of an argument. */
    private static Set<String> namesIn(String instruction) {
        String rest = instruction.substring("ARG".length()).strip();
        Set<String> names = new HashSet<>(List.of(rest.split("\\W+")));
        names.addAll(List.of(rest.split("[\\s=]+")));
        names.remove("");
        return names;
    }

    private void readUpTo(String text, String target) {
        String escape = ESCAPE.matcher(text).find() ? "`" : "\\";
        Set<String> possibleEnds = text.lines().map(String::strip).collect(Collectors.toSet());
        StringBuilder current = new StringBuilder();
        int complete = 0;
        String endOfHeredoc = null;
        for (String raw : text.lines().toList()) {
            lines.add(raw);
            String line = raw.stripTrailing();
            boolean isCode = !line.isEmpty() && !line.strip().startsWith("#");
            if (endOfHeredoc != null) {
                endOfHeredoc = line.strip().equals(endOfHeredoc) ? null : endOfHeredoc;
                complete = lines.size();
            } else if (isCode && line.endsWith(escape)) {
                current.append(line, 0, line.length() - 1);
            } else if (isCode) {
                String instruction = current.append(line).toString().strip();
                List<String> words = List.of(instruction.split("\\s+"));
                if (words.get(0).equalsIgnoreCase("FROM") && !target.isEmpty() && target.equalsIgnoreCase(stage)) {
                    lines.subList(complete, lines.size()).clear();
                    return;
                }
                read(instruction, words);
                Matcher heredoc = HEREDOC.matcher(instruction);
                endOfHeredoc = heredoc.find() && possibleEnds.contains(heredoc.group(1)) ? heredoc.group(1) : null;
                current.setLength(0);
                complete = lines.size();
            }
        }
    }

    private void read(String instruction, List<String> words) {
        List<String> rest = words.subList(1, words.size());
        switch (words.get(0).toUpperCase(Locale.ROOT)) {
            case "ARG" -> {
                if (stage == null) {
                    globals.add(0, instruction);
                    rest.forEach(this::declare);
                } else {
                    lines.add(cacheKey(instruction));
                }
            }
            case "FROM" -> {
                List<String> plain =
                        rest.stream().filter(word -> !word.startsWith("--")).toList();
                plain.stream().limit(1).forEach(this::use);
                stage = plain.size() > 2 ? plain.get(2).toLowerCase(Locale.ROOT) : "";
                stages.add(stage);
            }
            case "COPY", "RUN" ->
                rest.stream()
                        .takeWhile(word -> word.startsWith("--"))
                        .map(SOURCE::matcher)
                        .filter(Matcher::matches)
                        .map(source -> Objects.requireNonNullElse(source.group(1), source.group(2)))
                        .filter(source -> !source.matches("[0-9]+"))
                        .forEach(this::use);
            default -> {}
        }
    }

    private void declare(String word) {
        String[] parts = word.split("=", 2);
        String preset = parts.length == 1 ? "" : expand(parts[1].replaceAll("[\"']", ""));
        variables.put(parts[0], arguments.getOrDefault(parts[0], preset));
    }

    private void use(String text) {
        String name = expand(text).replaceAll("[\"']", "");
        if (name.isEmpty() || !stages.contains(name.toLowerCase(Locale.ROOT))) {
            images.put(text, name);
        }
    }

    private String expand(String text) {
        return VARIABLE.matcher(text).replaceAll(use -> {
            String value = variables.getOrDefault(Objects.requireNonNullElse(use.group(1), use.group(2)), "");
            boolean replaces = use.group(3) != null && use.group(3).equals("-") == value.isEmpty();
            String result = replaces ? use.group(4) : value;
            // Each ARG could otherwise double the length of the one before it.
            return Matcher.quoteReplacement(result.substring(0, Math.min(result.length(), MAX_NAME)));
        });
    }
}

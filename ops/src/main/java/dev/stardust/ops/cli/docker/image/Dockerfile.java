package dev.stardust.ops.cli.docker.image;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Finds the images that a Dockerfile uses. The builder interprets everything else. */
final class Dockerfile {
    private static final Pattern ESCAPE = Pattern.compile("(?i)\\A(?:#[^\\n]*=[^\\n]*\\n){0,3}?#\\s*escape\\s*=\\s*`");
    private static final Pattern VARIABLE = Pattern.compile("\\$(?:(\\w+)|\\{(\\w+)(?::([-+])([^}]*))?})");
    private static final Pattern SOURCE = Pattern.compile("--from=(\\S+)|--mount=(?:\\S*,)?from=([^,\\s]+)\\S*");
    private static final Pattern HEREDOC = Pattern.compile("(?i)^(?:RUN|COPY|ADD)\\s.*?(?<!\\S)<<-?[\"']?(\\w+)");
    private static final int MAX_NAME = 1_000;

    private final Map<String, String> arguments;
    private final Map<String, String> variables = new HashMap<>();
    private final Set<String> stages = new HashSet<>(Set.of("scratch"));
    private final Map<String, String> images = new LinkedHashMap<>();
    private boolean inStage;

    private Dockerfile(Map<String, String> arguments) {
        this.arguments = arguments;
    }

    /** Returns the name of each image in FROM, {@code --from} and {@code --mount}, by its text before ARGs are replaced. */
    static Map<String, String> images(String text, Map<String, String> arguments) {
        Dockerfile file = new Dockerfile(arguments);
        instructions(text.replace("\uFEFF", "")).forEach(line -> file.read(List.of(line.split("\\s+"))));
        return file.images;
    }

    private static List<String> instructions(String text) {
        String escape = ESCAPE.matcher(text).find() ? "`" : "\\";
        List<String> instructions = new ArrayList<>();
        StringBuilder current = new StringBuilder();
        String endOfHeredoc = null;
        for (String line : text.lines()
                .map(String::stripTrailing)
                .filter(each -> !each.isEmpty() && !each.strip().startsWith("#"))
                .toList()) {
            if (endOfHeredoc != null) {
                endOfHeredoc = line.strip().equals(endOfHeredoc) ? null : endOfHeredoc;
            } else if (line.endsWith(escape)) {
                current.append(line, 0, line.length() - 1);
            } else {
                String instruction = current.append(line).toString().strip();
                instructions.add(instruction);
                Matcher heredoc = HEREDOC.matcher(instruction);
                endOfHeredoc = heredoc.find()
                                && text.lines().anyMatch(end -> end.strip().equals(heredoc.group(1)))
                        ? heredoc.group(1)
                        : null;
                current.setLength(0);
            }
        }
        return instructions;
    }

    private void read(List<String> words) {
        List<String> rest = words.subList(1, words.size());
        switch (words.get(0).toUpperCase(Locale.ROOT)) {
            case "ARG" -> rest.stream().filter(word -> !inStage).forEach(this::declare);
            case "FROM" -> {
                List<String> plain =
                        rest.stream().filter(word -> !word.startsWith("--")).toList();
                plain.stream().limit(1).forEach(this::use);
                plain.stream().skip(2).forEach(stage -> stages.add(stage.toLowerCase(Locale.ROOT)));
                inStage = true;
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
        if (!stages.contains(name.toLowerCase(Locale.ROOT))) {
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

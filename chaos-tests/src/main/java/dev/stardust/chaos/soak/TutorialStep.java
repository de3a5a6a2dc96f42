package dev.stardust.chaos.soak;

import dev.stardust.chaos.linux.ManualShell;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A command of {@code docs/tutorial.md}.
 *
 * @param prompt the name of a host, or {@link #EACH_HOST}
 * @param shown the lines of output that the page shows, in which {@code ...} stands for any text
 */
record TutorialStep(String prompt, String command, List<String> shown) {
    static final String EACH_HOST = "each host";

    private static final Pattern COMMAND = Pattern.compile("(node-\\d|" + EACH_HOST + ")\\$ (.+)");

    /** Returns the steps in the page's code blocks with the label {@code console}. */
    static List<TutorialStep> parse(String page) {
        List<TutorialStep> steps = new ArrayList<>();
        for (String line : ManualShell.codeLines(page, "console")) {
            Matcher command = COMMAND.matcher(line);
            if (command.matches()) {
                steps.add(new TutorialStep(command.group(1), command.group(2), new ArrayList<>()));
            } else {
                steps.get(steps.size() - 1).shown().add(line);
            }
        }
        return steps;
    }

    /** Returns the shown lines that the output lacks. Each line of the output matches at most one of them. */
    List<String> missingIn(String output) {
        List<String> unmatched =
                output.lines().map(TutorialStep::withoutVariation).collect(Collectors.toCollection(ArrayList::new));
        List<String> missing = new ArrayList<>();
        for (String line : shown) {
            String pattern = Stream.of(withoutVariation(line).split("\\.\\.\\.", -1))
                    .map(Pattern::quote)
                    .collect(Collectors.joining(".*"));
            unmatched.stream()
                    .filter(candidate -> candidate.matches(pattern))
                    .findFirst()
                    .ifPresentOrElse(unmatched::remove, () -> missing.add(line));
        }
        return missing;
    }

    /** Removes what differs between runs. node-3 stays distinct, because the tutorial cuts its power. */
    private static String withoutVariation(String line) {
        return line.strip()
                .replaceAll("\\s+", " ")
                .replaceAll("node-[12]", "survivor")
                .replace("leader", "voter")
                .replaceAll("(?<!node-)\\d+(\\.\\d+)?", "N");
    }
}

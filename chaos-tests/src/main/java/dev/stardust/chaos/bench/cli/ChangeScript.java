package dev.stardust.chaos.bench.cli;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * The lists of commands that {@link ChangesPart} runs. Each line of a resource is one of these:
 *
 * <ul>
 *   <li>The arguments of {@code stardust} in shell syntax, or the name of a {@link ClientCalls call of the Java
 *       client}. It is timed.
 *   <li>An indented shell command, which prepares the next lines and is not timed. {@link BenchHosts} sets its
 *       variables.
 *   <li>{@code [NAME]}, which starts a group that can run without the other groups. The lines before the first group
 *       and after {@code []} always run.
 * </ul>
 */
enum ChangeScript {
    CLUSTER("cluster.txt"),
    VM("vm.txt"),
    HOSTS("hosts.txt");

    /**
     * One line. Its number distinguishes it from equal lines.
     *
     * @param setsUp whether it precedes the first group
     */
    record Step(int number, String group, String text, boolean timed, boolean setsUp) {}

    private final String resource;

    ChangeScript(String resource) {
        this.resource = resource;
    }

    List<Step> steps() {
        List<Step> steps = new ArrayList<>();
        String group = "";
        boolean setsUp = true;
        for (String line : lines(resource)) {
            if (line.startsWith("[")) {
                group = line.substring(1, line.length() - 1);
                setsUp = false;
            } else {
                steps.add(new Step(steps.size(), group, line.strip(), !line.startsWith(" "), setsUp));
            }
        }
        return steps;
    }

    /** Returns the lines of a resource, without blank lines and comments. */
    static List<String> lines(String resource) {
        try (InputStream in = ChangeScript.class.getResourceAsStream(resource)) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> !line.isBlank() && !line.startsWith("#"))
                    .toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}

package dev.stardust.ops.cli.support;

import java.io.IOException;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** Applies a command to several names as Docker does: every name is tried, and every failure is reported. */
@Command
public final class NameLoop {
    /** The work for one name. */
    @FunctionalInterface
    public interface Action<T> {
        T apply(String name) throws IOException;
    }

    @Spec(Spec.Target.MIXEE)
    private CommandSpec command;

    private int exitCode;
    private boolean anySucceeded;

    /** Runs {@link #printEach} for a command that has no loop of its own, and returns the exit code. */
    public static int print(CommandSpec command, List<String> names, Action<?> action) {
        NameLoop loop = new NameLoop();
        loop.command = command;
        loop.printEach(names, action);
        return loop.exitCode();
    }

    /** Prints each result as a line as soon as it is known. */
    public void printEach(List<String> names, Action<?> action) {
        PrintWriter out = command.commandLine().getOut();
        collect(names, name -> {
            out.println(action.apply(name));
            out.flush();
            return name;
        });
    }

    /** Returns the results of the names that succeeded. */
    public <T> List<T> collect(List<String> names, Action<T> action) {
        List<T> results = new ArrayList<>();
        for (String name : names) {
            try {
                results.add(action.apply(name));
                anySucceeded = true;
            } catch (IOException | RuntimeException e) {
                String prefix = names.size() > 1 ? Printable.of(name) + ": " : "";
                int code = Failures.report(e, prefix, command.commandLine().getErr());
                exitCode = exitCode == 0 ? code : exitCode;
            }
        }
        return results;
    }

    /** The exit code of the first failure, or 0. */
    public int exitCode() {
        return exitCode;
    }

    boolean allFailed() {
        return exitCode != 0 && !anySucceeded;
    }
}

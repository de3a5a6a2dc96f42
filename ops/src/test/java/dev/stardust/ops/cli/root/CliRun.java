package dev.stardust.ops.cli.root;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.PrintWriter;
import java.io.StringWriter;
import picocli.CommandLine;

/** The exit code and output of a command that ran in this process. */
public record CliRun(int code, String out, String err) {
    public static CliRun of(String... args) {
        StringWriter out = new StringWriter();
        StringWriter err = new StringWriter();
        CommandLine line =
                RootCommand.commandLine(args).setOut(new PrintWriter(out)).setErr(new PrintWriter(err));
        int code = line.execute(GuestCommandArguments.separated(line, args));
        return new CliRun(code, out.toString(), err.toString());
    }

    /** Runs a command, asserts that it succeeds and returns its output. */
    public static String good(String... args) {
        CliRun run = of(args);
        assertEquals(0, run.code, run.err);
        return run.out;
    }

    public static CommandLine parser(String... args) {
        return RootCommand.commandLine(args);
    }

    /** Returns the arguments with {@code --} before the guest's command. */
    public static String[] separated(String... args) {
        return GuestCommandArguments.separated(parser(args), args);
    }
}

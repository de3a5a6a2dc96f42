package dev.stardust.ops.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.PrintWriter;
import java.io.StringWriter;
import picocli.CommandLine;

/** The exit code and output of a command that ran in this process. */
record CliRun(int code, String out, String err) {
    static CliRun of(String... args) {
        StringWriter out = new StringWriter();
        StringWriter err = new StringWriter();
        CommandLine line = Main.commandLine(args).setOut(new PrintWriter(out)).setErr(new PrintWriter(err));
        int code = line.execute(GuestCommandArguments.separated(line, args));
        return new CliRun(code, out.toString(), err.toString());
    }

    /** Runs a command, asserts that it succeeds and returns its output. */
    static String good(String... args) {
        CliRun run = of(args);
        assertEquals(0, run.code, run.err);
        return run.out;
    }
}

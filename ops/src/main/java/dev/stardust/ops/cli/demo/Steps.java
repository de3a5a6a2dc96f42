package dev.stardust.ops.cli.demo;

import java.io.PrintStream;
import java.util.Locale;

/** Prints the demo's numbered steps and the time that each took. */
final class Steps {
    private final PrintStream out;
    private final int total;
    private int number;
    private long startedNs;

    /** The next step gets the number {@code first} out of {@code total}. */
    Steps(PrintStream out, int total, int first) {
        this.out = out;
        this.total = total;
        number = first - 1;
    }

    void begin(String what) {
        end();
        number++;
        startedNs = System.nanoTime();
        out.printf(Locale.ROOT, "%n[%d/%d] %s%n", number, total, what);
    }

    void print(String text) {
        out.println("      " + text);
    }

    void end() {
        if (startedNs != 0) {
            out.printf(Locale.ROOT, "      done in %.1f s%n", (System.nanoTime() - startedNs) / 1e9);
            startedNs = 0;
        }
    }
}

package dev.stardust.chaos.bench.disks;

import java.util.function.UnaryOperator;

/**
 * Runs {@code benchmarks/disks/diskload.c} on one file.
 *
 * @param program runs the program with arguments that are separated by blanks, and returns its output
 */
record DiskLoad(UnaryOperator<String> program, String file) {
    record Commits(double perSecond, double p99Ms) {}

    /** Returns MB/s. */
    double write(int mib) {
        return Double.parseDouble(run("write", mib));
    }

    /** Returns MB/s. */
    double read(int mib) {
        return Double.parseDouble(run("read", mib));
    }

    Commits commit(int seconds) {
        String[] figures = run("commit", seconds).split(" ", -1);
        return new Commits(Double.parseDouble(figures[0]), Double.parseDouble(figures[1]));
    }

    private String run(String load, int amount) {
        return program.apply(load + " " + file + " " + amount).strip();
    }
}

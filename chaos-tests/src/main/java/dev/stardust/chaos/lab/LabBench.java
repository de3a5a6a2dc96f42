package dev.stardust.chaos.lab;

import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.cases.LinuxCases;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/**
 * Runs a benchmark that is written as a lab test case. It runs directly on this host if its KVM can run Linux,
 * otherwise in an emulated lab machine.
 */
public final class LabBench implements AutoCloseable {
    private final LinuxRun run;
    private final LinuxCase linuxCase;

    /**
     * @param caseName the name of the lab test case
     * @param directory receives temporary images and the console log, which is kept
     * @param more files and directories to add to {@link GuestFiles#discs}
     */
    public LabBench(String caseName, Path directory, List<Path> more) throws IOException {
        linuxCase = LinuxCases.named(caseName);
        run = new LinuxRun(LinuxMode.AUTO, directory, more);
    }

    /** Where guests run, for the report. */
    public String place() {
        return run.place();
    }

    /**
     * Runs the benchmark.
     *
     * @return the measurements that the case reported
     * @throws ToolException with the console output, if the case failed
     */
    public String run() throws IOException {
        Verdict verdict = run.run(linuxCase.name(), List.of(linuxCase)).get(0);
        if (!verdict.ok()) {
            throw new ToolException(ToolException.INTERNAL, verdict.describe());
        }
        return verdict.detail();
    }

    /** Deletes the temporary files. */
    @Override
    public void close() throws IOException {
        run.close();
    }
}

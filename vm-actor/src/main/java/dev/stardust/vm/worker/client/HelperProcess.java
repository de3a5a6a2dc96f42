package dev.stardust.vm.worker.client;

import dev.stardust.hypervisor.sandbox.Confinement;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.SandboxFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Starts a JVM that uses KVM in a worker's sandbox, but can open none of the node's data. Its main method calls {@code
 * WorkerRuntime.confineHelper}.
 */
public final class HelperProcess {
    private HelperProcess() {}

    /**
     * Do not call the process's {@code onExit}; see {@link Confinement#run}.
     *
     * @param directory the only directory that the process can write
     * @param output a file in that directory
     * @param arguments the main class and its arguments
     */
    public static Process start(WorkerSettings settings, Path directory, Path output, List<String> arguments)
            throws IOException {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(WorkerSettings.DEFAULT_JAVA_OPTIONS);
        command.add("-XX:ErrorFile=" + directory.resolve("hs_err.log"));
        command.add("-Djava.io.tmpdir=" + directory);
        if (settings.confined()) {
            command.add("-D" + Protocol.CONFINED + "=all");
        }
        command.addAll(settings.optionsWithoutRecording());
        command.addAll(List.of("-cp", settings.classPath()));
        command.addAll(arguments);
        ProcessBuilder builder =
                new ProcessBuilder(command).redirectOutput(output.toFile()).redirectErrorStream(true);
        Programs.keepOnly(WorkerProcess.ENVIRONMENT, builder);
        return settings.confined()
                ? Confinement.run(
                        WorkerFiles.ofJvm(settings).device(SandboxFiles.KVM).write(directory), builder::start)
                : builder.start();
    }
}

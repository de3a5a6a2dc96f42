package dev.stardust.chaos.bench.cluster;

import dev.stardust.ops.node.NodeMain;
import dev.stardust.ops.setup.launch.NodeProcess;
import java.io.File;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Runs a benchmark's own main class with the heap, the collector and the compiler settings of a node. */
final class NodeJvm {
    private NodeJvm() {}

    /** The process shares this one's standard error. */
    static ProcessBuilder builder(Class<?> main, Object... arguments) {
        ProcessBuilder builder =
                NodeProcess.builder(Stream.of(arguments).map(Object::toString).toList());
        List<String> command = new ArrayList<>(builder.command());
        command.set(command.indexOf(NodeMain.class.getName()), main.getName());
        // A node's class archive stays valid only if the node's class path comes first.
        int classPath = command.lastIndexOf("-cp") + 1;
        command.set(classPath, command.get(classPath) + File.pathSeparator + System.getProperty("java.class.path"));
        return builder.command(command).redirectError(ProcessBuilder.Redirect.INHERIT);
    }
}

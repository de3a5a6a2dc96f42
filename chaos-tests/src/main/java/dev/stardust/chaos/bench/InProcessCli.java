package dev.stardust.chaos.bench;

import dev.stardust.chaos.ToolException;
import dev.stardust.ops.cli.Main;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/** Runs commands against a node from this JVM, so that their times include no JVM start. */
public record InProcessCli(LocalCluster cluster, LocalCluster.Member node) {
    /** Returns the output, or throws if the command fails. */
    public String run(String... arguments) {
        return run(
                Map.of(
                        "STARDUST_NODE",
                        "http://" + node.address() + ":" + node.portBase(),
                        "STARDUST_TOKEN_FILE",
                        cluster.tokenFile().toString()),
                arguments);
    }

    /** Like {@link #run(String...)}, with variables that select the node. */
    public static String run(Map<String, String> variables, String... arguments) {
        Map<String, String> environment = new HashMap<>(System.getenv());
        environment.putAll(variables);
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        if (Main.runTyped(new CliContext(Path.of(""), environment, InputStream.nullInputStream(), out, err), arguments)
                != 0) {
            throw new ToolException(
                    ToolException.INTERNAL,
                    "'" + String.join(" ", arguments) + "' failed: " + err.toString(StandardCharsets.UTF_8));
        }
        return out.toString(StandardCharsets.UTF_8);
    }
}

package dev.stardust.chaos;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import dev.stardust.ops.demo.ProcessTable;
import java.nio.file.Files;
import java.util.List;

/** Somebody at a cluster of processes: types commands to one node, and waits for what comes of them. */
public record Operator(LocalCluster nodes, Member at) {
    /** How long anything may take. */
    public static final int LIMIT_MS = 120_000;

    /** The same at another node. */
    public Operator at(String name) {
        return new Operator(nodes, nodes.member(name));
    }

    /** Types words that have no blanks in them. */
    public Cli.Answer type(String line) throws Exception {
        return Cli.of(nodes, at).run(line.split(" ", -1));
    }

    /** What a command prints that goes well. */
    public String out(String line) throws Exception {
        return type(line).ok().out();
    }

    /** Types a command with a file of that text as its last word. */
    public Cli.Answer with(String line, String file) throws Exception {
        return type(line + " " + Files.writeString(nodes.folder().resolve("file.yaml"), file));
    }

    /** What a script prints in a guest. */
    public String shell(String vm, String script) throws Exception {
        return Cli.of(nodes, at).run("exec", vm, "sh", "-c", script).ok().out();
    }

    /** What the API says. */
    public JsonNode get(String path) {
        return nodes.client(at).get(path);
    }

    /** A field of a VM. */
    public String of(String vm, String field) {
        return get("/vms/" + vm).path(field).asText();
    }

    /** Waits until a field of what the API says has that in it. */
    public void await(String path, String field, String part) {
        LocalCluster.await(path + " says '" + part + "' in " + field, LIMIT_MS, () -> {
            JsonNode told = get(path);
            if (!(field.isEmpty() ? told.toString() : told.path(field).asText()).contains(part)) {
                throw new IllegalStateException(told.toString());
            }
            return true;
        });
    }

    /** Waits until another host would start a VM if its own died. */
    public void awaitGuarded(String vm) {
        await("/vms/" + vm + "/explanation", "death", "another host starts it");
    }

    /** Sends a signal to processes of this cluster. */
    public static void signal(String name, List<ProcessTable.Found> processes) throws Exception {
        for (ProcessTable.Found process : processes) {
            External.run(10, List.of("kill", "-" + name, Long.toString(process.pid())));
        }
    }
}

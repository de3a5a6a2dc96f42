package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/** A test's VM with persistent memory. */
record MemoryVm(Operator operator, String name) {
    static MemoryVm run(Operator operator, String name, String options) throws Exception {
        operator.out("run -d --name " + name + " --hypervisor " + PortableNodes.HYPERVISOR + " --memory 160MiB "
                + options + " busybox sleep 100000");
        return new MemoryVm(operator, name);
    }

    /** Runs a script in the persistent directory. */
    String shell(String script) throws Exception {
        return operator.shell(name, "cd /run/persistent && { " + script + "; }").strip();
    }

    /** Runs a command whose last argument is this VM. */
    String cli(String command) throws Exception {
        return operator.out(command + " " + name).strip();
    }

    JsonNode status() {
        return operator.get("/vms/" + name + "/memory");
    }

    /** Returns the names and checksums of all regions. */
    String sums() throws Exception {
        return shell("for f in *; do [ ! -f $f ] || md5sum $f; done");
    }

    /** Returns the state that the guest sees. */
    String state() throws Exception {
        return shell("stardust-memory status").split("\\W", -1)[0];
    }

    Member host() {
        return operator.nodes().member(operator.of(name, "host"));
    }

    Path file() {
        return host().data().resolve("memories").resolve(name).resolve("save");
    }

    ProcessHandle worker() {
        return ProcessHandle.of(Long.parseLong(operator.of(name, "workerPid"))).orElseThrow();
    }

    void awaitState(String state) {
        operator.await("/vms/" + name, "state", state);
    }

    /** Runs a script that takes the guest down, and so may not return. */
    void trigger(String script) throws Exception {
        Cli.of(operator.nodes(), operator.at()).run("exec", name, "sh", "-c", script);
    }

    void rebootBy(String script) throws Exception {
        long before = worker().pid();
        trigger(script);
        eventually(name + " has rebooted", () -> {
            JsonNode vm = operator.get("/vms/" + name);
            return vm.path("ready").asBoolean() && vm.path("workerPid").asLong() != before;
        });
    }

    /** Appends a marker byte by byte, so that it appears nowhere but in that file. */
    void plant(String marker, String file) throws Exception {
        shell(print(marker) + " >>" + file);
    }

    /**
     * Like {@link #plant}, but repeatedly in 2 MiB of random data, so that compression cannot hide the marker. The file
     * ends with random data, because a program that reads it leaves its last block in ordinary memory.
     */
    void plantInNoise(String marker, String file) throws Exception {
        shell("for i in $(seq 16); do " + print(marker) + "; head -c 131072 /dev/urandom; done >>" + file);
    }

    private static String print(String marker) {
        return "for c in " + marker.replace("", " ") + "; do printf $c; done";
    }

    /** Returns whether any memory of the guest holds the marker. */
    boolean memoryHolds(String marker) throws Exception {
        return !sh("find /proc/" + worker().pid() + "/fd -lname '/memfd:stardust-guest*' -exec grep -lF " + marker
                        + " {} +")
                .isEmpty();
    }

    /** Returns the files below a directory that hold the marker. */
    static String filesWith(String marker, Path directory) throws Exception {
        // Larger files are sparse disks.
        return sh("find " + directory + " -type f -size -1100M -exec grep -lF " + marker + " {} +");
    }

    private static String sh(String script) throws Exception {
        Process search = new ProcessBuilder("env", "LC_ALL=C", "sh", "-c", script)
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        try (InputStream out = search.getInputStream()) {
            return new String(out.readAllBytes(), StandardCharsets.UTF_8);
        }
    }
}

package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.HostDevices;
import dev.stardust.hypervisor.libc.JvmOptions;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests snapshots under load, and boot options. */
@Tag("soak")
@Tag("linux-portable")
@ExtendWith(PortableNodes.Pair.class)
class PortableStateTest {
    private static final int ROUNDS = Integer.getInteger("stardust.state.rounds", 50);
    private static final long SEED = 18;

    /**
     * Runs Redis, which syncs each write to its log, and a client that increments 16 keys. Periodically Redis drops its
     * data and reloads the log from the disk, bypassing the cache. The client knows each key's value, and exits if
     * memory and disk are from different points in time.
     */
    private static final String STORE =
            """
            redis-server --dir /root --appendonly yes --appendfsync always --save '' --enable-debug-command yes --loglevel warning &
            until exec 3<>/dev/tcp/127.0.0.1/6379; do sleep 0.2; done 2>/dev/null
            ask() { printf '%s\\r\\n' "$1" >&3; read -r said <&3; [ "${said%?}" = "$2" ] || { echo "$1: $said, not $2"; exit 9; }; }
            for ((n = 0; ; n++)); do
              ask "INCR key$((n % 16))" ":$((n / 16 + 1))"
              if ((n % 16 == 15)); then
                dd if=/root/appendonlydir/appendonly.aof.1.incr.aof iflag=nocache count=0 status=none || exit 8
                ask 'DEBUG LOADAOF' +OK
                : >/run/checked
              fi
            done
            """;

    /** Exits once Redis has reloaded all keys from the disk and the client has checked each of them. */
    private static final String CHECKED =
            "for i in 1 2; do rm -f /run/checked; until [ -e /run/checked ]; do sleep 0.1; done; done; ";

    @Test
    @Timeout(1800)
    void busyRedisStaysConsistentThroughRandomSnapshotOperations(PortableNodes pair) throws Exception {
        Cli cli = pair.cli();
        pair.run("-d", "--memory", "160MiB", "--name", "keys", pair.debian(), "bash", "-c", STORE)
                .ok();
        Random random = new Random(SEED);
        Map<String, String> histories = new TreeMap<>();
        Set<String> chances = new HashSet<>();
        String history = "";
        pair.shell("keys", CHECKED + "true");
        String read = CHECKED + "cmp /root/history /run/history && cat /root/history";
        for (int round = 0; round < ROUNDS; round++) {
            pair.shell("keys", "echo " + round + " | tee -a /root/history /run/history");
            history += round + "\n";
            histories.put(cli.run("snapshot", "create", "keys").ok().out().strip(), history);
            String chosen = List.copyOf(histories.keySet()).get(random.nextInt(histories.size()));
            String vm = random.nextBoolean() ? "keys" : "copy";
            if (vm.equals("keys")) {
                cli.run("snapshot", "restore", "--forget", vm, chosen).ok();
                history = histories.get(chosen);
            } else {
                cli.run("clone", chosen, "--name", vm).ok();
            }
            assertTrue(chances.add(pair.shell(vm, "cat /proc/sys/kernel/random/uuid")), "round " + round);
            if (random.nextBoolean()) {
                cli.run("snapshot", "rm", chosen).ok();
                assertEquals(histories.remove(chosen), pair.shell(vm, read), "round " + round);
            } else {
                assertEquals(histories.get(chosen), pair.shell(vm, read), "round " + round);
            }
            pair.remove("copy");
        }
        cli.run("snapshot", "prune", "keys", "--keep-last", "0").ok();
        pair.remove("keys");
    }

    @Test
    @Timeout(240)
    void workDeferredByAQuickBootIsDoneLater(PortableNodes pair, @TempDir Path folder) throws Exception {
        Path file = Files.writeString(
                folder.resolve("quick.yaml"),
                """
                name: quick
                vms:
                  - {name: quick, image: busybox, hypervisor: %s, cpus: 2, networks: [{type: nat}], command: [sleep, '1000'],
                     fastBoot: {cachedBootState: false, lazyInit: true, skipNonessential: true, parallel: true, delayedProbe: true}}
                """
                        .formatted(PortableNodes.HYPERVISOR));
        Set<String> boots = new HashSet<>();
        for (int i = 0; i < 2; i++) {
            pair.cli().run("deploy", file.toString()).ok();
            pair.shell(
                    "quick",
                    "until grep -q virtio_rng /proc/modules; do sleep 0.2; done; ip address show eth0 | grep 'inet "
                            + PortableNodes.GUEST_ADDRESS + "'");
            pair.shell("quick", "until [ $(df -m / | awk 'END {print $2}') -gt 9000 ]; do sleep 0.2; done");
            String newestFirst = pair.shell("quick", "cat /proc/modules");
            assertTrue(newestFirst.indexOf("virtio_rng ") < newestFirst.indexOf("overlay "), newestFirst);
            assertTrue(boots.add(pair.shell("quick", "dmesg | grep 'Run /init'")), "the VM must not use a cached boot");
            pair.remove("quick");
        }
    }

    @Test
    @Timeout(240)
    void runAcceptsExtraDisksAndKernelArguments(PortableNodes pair) throws Exception {
        pair.run(
                        "--rm",
                        "--disk",
                        "busybox,readonly",
                        "--cmdline",
                        "mine=1",
                        "busybox",
                        "sh",
                        "-c",
                        "grep mine=1 /proc/cmdline && test -b /dev/vdb")
                .ok();
    }

    @ParameterizedTest
    @ValueSource(strings = {"qemu", "kvm"})
    @Timeout(240)
    void aMultibootKernelFindsItsModules(String hypervisor, PortableNodes pair, @TempDir Path folder) throws Exception {
        if (hypervisor.equals("kvm")) {
            HostDevices.assumeKvm();
        }
        String kernel = MultibootGuest.build(folder).toString();
        Path one = Files.writeString(folder.resolve("module one"), "the first module");
        Path two = Files.writeString(folder.resolve("two"), "the second module");
        String bundle = folder.resolve("multi.smolmachine").toString();
        pair.cli()
                .run(
                        "run",
                        "--name",
                        "multi",
                        "--hypervisor",
                        hypervisor,
                        "--kernel",
                        kernel,
                        "--module",
                        one + ",fast, please",
                        "--module",
                        two.toString())
                .ok();
        pair.awaitState("multi", "ended");
        String log = pair.log("multi");
        assertTrue(log.matches("(?s).*fast, please.*the first module.*the second module.*"), hypervisor + ": " + log);
        pair.cli().run(JvmOptions.ofNative(), "pack", "multi", "-o", bundle).ok();
        pair.remove("multi");

        Files.delete(one);
        pair.cli().run(JvmOptions.ofNative(), "run", bundle, "--name", "packed").ok();
        pair.awaitState("packed", "ended");
        assertTrue(pair.log("packed").contains("the first module"), "a bundle must include its kernel and modules");
        pair.remove("packed");
    }
}

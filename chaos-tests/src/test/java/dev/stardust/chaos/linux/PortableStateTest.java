package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.HostDevices;
import dev.stardust.hypervisor.libc.JvmOptions;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests boot options. */
@Tag("soak")
@Tag("linux-portable")
@ExtendWith(PortableNodes.Pair.class)
class PortableStateTest {

    @Test
    @Timeout(240)
    void workDeferredByAQuickBootIsDoneLater(PortableNodes pair, @TempDir Path directory) throws Exception {
        Path file = Files.writeString(
                directory.resolve("quick.yaml"),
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

    @ParameterizedTest
    @ValueSource(strings = {"qemu", "kvm"})
    @Timeout(240)
    void aMultibootKernelFindsItsModules(String hypervisor, PortableNodes pair, @TempDir Path directory)
            throws Exception {
        if (hypervisor.equals("kvm")) {
            HostDevices.assumeKvm();
        }
        String kernel = MultibootGuest.build(directory).toString();
        Path one = Files.writeString(directory.resolve("module one"), "the first module");
        Path two = Files.writeString(directory.resolve("two"), "the second module");
        String bundle = directory.resolve("multi.smolmachine").toString();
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

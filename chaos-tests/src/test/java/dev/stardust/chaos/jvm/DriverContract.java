package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.ops.cli.demo.GuestLog;
import java.nio.file.Files;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;

/**
 * The behaviour that tests may expect of fake guests, because real ones have it too. The cluster needs the hosts node-1 and
 * node-2.
 *
 * @param driver the field that selects the driver, such as {@code hypervisor: qemu}
 * @param image an image with busybox
 */
public record DriverContract(Operator user, String driver, String image) {
    private static final String VM = "contract";

    /** Checks commands, health, exits and which files survive them. */
    public void checkLinux() throws Exception {
        try {
            deploy(
                    "volumes: [{name: contract, path: /data, size: 16MiB}], health: {command: [cat, /ready], intervalS: 1, timeoutS: 60, retries: 1},"
                            + " command: [sh, -c, 'echo boot >>/boots; exec sleep 9999']");
            user.await("/vms/" + VM, "health", "unhealthy");
            user.shell(VM, "echo ok >/ready; echo row >/data/rows");
            eventually("the VM is healthy", () -> user.of(VM, "health").equals("healthy"));
            assertEquals(1, user.type("exec contract cat /missing").code());
            assertEquals(127, user.type("exec contract missing").code());
            user.out("pause contract");
            assertEquals("paused", user.of(VM, "state"));
            user.out("unpause contract");

            user.out("stop contract");
            user.out("migrate contract");
            user.out("start contract");
            eventually("the VM is healthy again", () -> user.of(VM, "health").equals("healthy"));
            assertEquals("boot\nboot\nrow\n", user.shell(VM, "cat /boots; cat /data/rows"));
            user.out("deployment rm --force contract");

            run("-m 128MiB --net none", image, "sh", "-c", "exit 3");
            user.await("/vms/" + VM, "reason", "the command exited with code 3");
        } finally {
            user.type("deployment rm --force contract");
            user.type("rm --force contract");
            user.type("volume rm contract");
        }
    }

    /** Checks that the test guest reads its image, keeps its memory and disk through a migration and a sleep, and exits. */
    public void checkTestGuest() throws Exception {
        byte[] disk = new byte[1 << 20];
        new Random(81).nextBytes(disk);
        user.out("image import --name contract "
                + Files.write(user.nodes().directory().resolve("contract.raw"), disk));
        try {
            run("-m 32MiB --image contract --args", "fill_mib=2 disk_kibs=256 hb_ms=100");
            user.assertGuestRuns(VM, "node-1");
            user.out("migrate contract --to node-2");
            user.assertGuestRuns(VM, "node-2");
            user.out("sleep contract");
            user.out("wake contract");
            user.assertGuestRuns(VM, "node-2");
            GuestLog log = GuestLog.read(user.nodes().member("node-2").serialLog(VM));
            assertEquals(
                    List.of(HexFormat.of()
                            .formatHex(MessageDigest.getInstance("SHA-256").digest(disk))),
                    log.diskSha256OfEachBoot());
            assertTrue(log.last().orElseThrow().diskWrote() > 0);
            user.out("rm --force contract");

            run("-m 32MiB --args", "run_s=1");
            user.await("/vms/" + VM, "state", "ended");
            assertEquals(MachineStatus.RESET, user.of(VM, "reason"));
        } finally {
            user.type("rm --force contract");
            user.type("image rm contract");
        }
    }

    private void deploy(String fields) throws Exception {
        user.with(
                        "deploy",
                        "name: contract\nvms: [{name: contract, memory: 128MiB, networks: [], stopTimeoutS: 1, image: "
                                + image + ", " + driver + ", " + fields + "}]")
                .ok();
    }

    private void run(String options, String... more) throws Exception {
        String[] first =
                ("run -d --name contract --host node-1 --" + driver.replace(":", "") + " " + options).split(" ");
        Cli.of(user.nodes(), user.at())
                .run(Stream.concat(Stream.of(first), Stream.of(more)).toArray(String[]::new))
                .ok();
    }
}

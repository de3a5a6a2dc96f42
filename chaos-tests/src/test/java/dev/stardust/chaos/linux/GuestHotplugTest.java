package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.vm.boot.initramfs.Initramfs;
import dev.stardust.vm.guest.agent.AgentException;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestHotplug;
import dev.stardust.vm.guest.agent.GuestHotplug.Driver;
import dev.stardust.vm.spec.BindMount;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ForkJoinPool;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests the agent's side of hotplug in a guest whose hardware the test changes through QEMU's monitor. */
@Tag("linux-portable")
@Tag("soak")
@Timeout(180)
class GuestHotplugTest {
    private static final Duration LIMIT = Duration.ofSeconds(40);

    @TempDir
    static Path work;

    private static LabLinux linux;
    private static QemuGuest guest;
    private static GuestAgent agent;
    private static GuestHotplug hotplug;

    @BeforeAll
    static void boot() throws Exception {
        linux = LabLinux.prepare(LabCache.ofUser());
        GuestDisk.make(linux, work, work.resolve("root"));
        Initramfs.own(linux.modules().directory(), false, work.resolve("own"));
        guest = start("shared", "own", "stardust.root=/dev/vda stardust.ip=10.0.2.15/24,10.0.2.2,10.0.2.3");
        agent = guest.connect();
        hotplug = new GuestHotplug(agent, LIMIT);
        shell("busybox --install -s /bin");
    }

    private static QemuGuest start(String name, String initrd, String commandLine) throws IOException {
        String options = "-smp 1,maxcpus=4 -m 192,maxmem=2G -device pcie-pci-bridge,id=bridge -M memory-backend=ram"
                + " -object memory-backend-memfd,id=ram,size=192M -object memory-backend-memfd,id=more,size=512M";
        return QemuGuest.start(
                Files.createDirectory(work.resolve(name)),
                linux.vmlinux(),
                work.resolve(initrd),
                work.resolve("root"),
                commandLine + " " + QemuGuest.ALLOW_CPU_GAPS,
                options.split(" ", -1));
    }

    @AfterAll
    static void stop() {
        guest.close(); // This also closes the agent's connection.
    }

    private static String shell(String script) throws Exception {
        return QemuGuest.shell(agent, script).strip();
    }

    private static void addDevice(String device) throws IOException {
        assertEquals("", guest.monitor("device_add " + device + ",bus=bridge"));
    }

    private static void addDisk(String serial) throws Exception {
        Path file = work.resolve(serial);
        External.run(60, List.of("/usr/sbin/mkfs.ext4", "-q", "-b", "4096", file.toString(), "16M"));
        CompletionStage<Void> found = hotplug.awaitDisk(serial);
        guest.monitor("drive_add 0 if=none,format=raw,id=" + serial + ",file=" + file);
        addDevice("virtio-blk-pci,drive=" + serial + ",serial=" + serial);
        await(found);
    }

    private static void assertFails(String cause, CompletionStage<?> request) {
        String message =
                assertThrows(AgentException.class, () -> await(request), cause).getMessage();
        assertTrue(message.contains(cause), message);
    }

    @Test
    void exactlyTheRequestedCpusAreOnline() throws Exception {
        String ids = "echo $(awk '/^apicid/ {print $3}' /proc/cpuinfo)";
        CompletionStage<Void> online = hotplug.setOnlineCpus(List.of(0, 1, 3));
        for (int core : List.of(3, 1)) {
            assertEquals("", guest.monitor("device_add qemu64-x86_64-cpu,socket-id=0,thread-id=0,core-id=" + core));
        }
        await(online);
        assertEquals("3", shell("nproc"));
        assertEquals(
                "", shell("awk '$1 == \"CAL:\" && $2 * $3 * $4 == 0' /proc/interrupts"), "a vCPU gets no interrupts");
        for (int id : List.of(1, 3, 3)) {
            await(hotplug.setOnlineCpus(List.of(0, id)));
            assertEquals("0 " + id, shell(ids));
            assertEquals("2", shell("nproc"));
        }
        assertFails("APIC id 2 did not appear", new GuestHotplug(agent, Duration.ZERO).setOnlineCpus(List.of(0, 2)));
        assertFails("must stay online", hotplug.setOnlineCpus(List.of(3)));
        assertEquals("0 3", shell(ids));
        await(hotplug.setOnlineCpus(List.of(0)));
    }

    @Test
    void addedMemoryIsOnlineAndRemovable() throws Exception {
        long before = await(agent.metrics()).get("memory_total_bytes");
        await(hotplug.prepare(Driver.MEMORY));
        addDevice("virtio-mem-pci,id=mem,memdev=more,requested-size=256M");
        await(hotplug.awaitMemory(256 << 20));
        assertEquals(before + (256 << 20), await(agent.metrics()).get("memory_total_bytes"));
        assertEquals("2", shell("cat /sys/devices/system/memory/*/valid_zones | grep -c Movable"));
        assertEquals("", shell("echo offline >/sys/devices/system/memory/memory33/state"));
        await(hotplug.awaitMemory());
        assertEquals(before + (256 << 20), await(agent.metrics()).get("memory_total_bytes"));
        guest.monitor("qom-set mem requested-size 0");
        shell("while grep -q virtio_mem /proc/iomem; do sleep 0.1; done");
    }

    @Test
    void volumeGrowsAndCanBeMountedAgainAfterItsRelease() throws Exception {
        addDisk("data");
        assertTrue(await(hotplug.growDisk("data", 16 << 20)).contains("is not mounted"));
        await(agent.mountVolume("data", "/my data", false));
        assertEquals("", shell("echo kept >'/my data/file'; mount -o remount,bind,ro '/my data'"));
        CompletionStage<String> grown = hotplug.growDisk("data", 64 << 20);
        guest.monitor("block_resize data 64M");
        assertEquals("", await(grown));
        assertTrue(Long.parseLong(shell("stat -f -c %b '/my data'")) * 4096 > 48 << 20);
        assertTrue(shell("touch '/my data/file'").contains("Read-only"));
        await(hotplug.releaseDisk("data"));
        await(hotplug.releaseDisk("data"));
        await(hotplug.releaseDisk("absent"));
        assertEquals("", shell("ls '/my data'"));
        await(agent.mountVolume("data", "/again", true));
        assertEquals("kept", shell("cat /again/file"));
    }

    @Test
    void busyDiskNamesItsHolderAndStaysMounted() throws Exception {
        addDisk("busy");
        await(agent.mountVolume("busy", "/busy", false));
        assertEquals(
                "",
                shell(
                        "mkdir /busy/a /busy/b /part /over; mount --bind /busy/a /part;"
                                + " mount -o remount,bind,ro,noexec /part; dd if=/dev/zero of=/busy/swap bs=1M count=1 status=none"));
        String disk = shell("awk '$2 == \"/busy\" {print $1}' /proc/mounts");
        String sleep =
                " setsid sleep 1000 >/dev/null 2>&1 & echo $! >/pid; until grep -q sleep /proc/$!/cmdline; do :; done";
        String kill = "kill $(cat /pid); while [ -e /proc/$(cat /pid) ]; do sleep 0.1; done";
        assertHeld(") uses /busy/a", "cd /busy/a;" + sleep, kill);
        assertHeld(") uses " + disk, "exec 5<" + disk + ";" + sleep, kill);
        assertHeld("in another mount namespace", "unshare -m" + sleep, kill);
        assertHeld("swapoff /busy/swap", "mkswap /busy/swap >/dev/null; swapon /busy/swap", "swapoff /busy/swap");
        assertHeld("mounted at /busy/b", "mount -t tmpfs t /busy/b", "umount /busy/b");
        assertHeld("an overlay", "mount -t overlay -o lowerdir=/busy/a:/busy/b o /over", "umount /over");
        // A sandbox that receives unmounts, as systemd creates them, is no holder.
        assertEquals("", shell("mount --make-rshared /; unshare -m --propagation slave" + sleep));
        await(hotplug.releaseDisk("busy"));
        assertFalse(shell(kill + "; mount --make-rprivate /; cat /proc/mounts").contains(disk));
    }

    private static void assertHeld(String holder, String hold, String release) throws Exception {
        String mounts = "cut -d ' ' -f 3- /proc/self/mountinfo | sort";
        assertEquals("", shell(hold));
        String before = shell(mounts);
        assertFails(holder, hotplug.releaseDisk("busy"));
        assertEquals(before, shell(mounts));
        assertEquals("", shell(release));
    }

    @Test
    void hostDirectoryCanBeMountedAgainAfterItsRelease() throws Exception {
        Path shared = Files.createDirectory(work.resolve("directory"));
        Path socket = work.resolve("fs.sock");
        Process server = new ProcessBuilder(
                        "/usr/lib/qemu/virtiofsd", "--socket-path=" + socket, "-o", "source=" + shared)
                .redirectError(work.resolve("fs.log").toFile())
                .start();
        try {
            await(hotplug.prepare(Driver.DIRECTORY));
            while (!guest.monitor("chardev-add socket,id=fs,path=" + socket).isEmpty()) {
                assertTrue(server.isAlive(), Files.readString(work.resolve("fs.log")));
            }
            addDevice("vhost-user-fs-pci,id=fs,chardev=fs,tag=host");
            for (String path : List.of("/first", "/second")) {
                await(agent.mountDirectory("host", new BindMount("/host", path, false)));
                assertEquals("", shell("cd " + path + "; pwd >>file; mkdir -p a; mount -t tmpfs t a"));
                assertFails("mounted at " + path + "/a", hotplug.releaseDirectory("host", path, 0));
                shell("umount " + path + "/a");
                await(hotplug.releaseDirectory("host", path, 0));
                assertEquals("", shell("ls " + path));
            }
            assertEquals("/first\n/second\n", Files.readString(shared.resolve("file")));
            guest.monitor("device_del fs");
            eventually(() -> assertFalse(guest.monitor("info pci").contains("\"fs\"")));
        } finally {
            External.kill(server);
        }
    }

    @Test
    void furtherInterfacesTakeOverOnlyWhenTheFirstIsReleased() throws Exception {
        String uplink = "echo $(ip route | grep -m 1 default | cut -d ' ' -f 3) $(cat /etc/resolv.conf)";
        for (int i = 3; i <= 5; i++) {
            String mac = "52:54:00:00:00:0" + i;
            String address = i == 5 ? "10.0.5.15/24,10.0.5.2,10.0.5.3" : "dhcp";
            guest.monitor("netdev_add user,id=n" + i + ",net=10.0." + i + ".0/24");
            addDevice("virtio-net-pci,netdev=n" + i + ",mac=" + mac);
            await(hotplug.configureNetwork(mac, address));
            await(hotplug.configureNetwork(mac, address));
            assertTrue(shell("ip address").contains("10.0." + i + ".15/24"));
            assertEquals("10.0.2.2 nameserver 10.0.2.3", shell(uplink));
        }
        await(hotplug.releaseNetwork("52:54:00:00:00:03"));
        await(hotplug.releaseNetwork("52:54:00:00:00:03"));
        assertFalse(shell("ip address").contains("10.0.3."));
        await(hotplug.releaseNetwork(shell("cat /sys/class/net/eth0/address")));
        assertEquals("10.0.4.2 nameserver 10.0.4.3", shell(uplink));
    }

    @Test
    void agentRespondsWhileARequestWaits() throws Exception {
        CompletableFuture<Void> waiting = hotplug.awaitDisk("late").toCompletableFuture();
        assertFails("did not appear", new GuestHotplug(agent, Duration.ZERO).awaitDisk("never"));
        await(agent.ping());
        assertFalse(waiting.isDone());
        addDisk("late");
        await(waiting);
    }

    @Test
    void driversLoadBesideTheInitOfTheImage() throws Exception {
        try (QemuGuest other = start("init", "own", "stardust.root=/dev/vda stardust.init=/sbin/init");
                GuestAgent beside = other.connect()) {
            for (Driver driver : Driver.values()) {
                await(new GuestHotplug(beside, LIMIT).prepare(driver));
            }
            assertTrue(QemuGuest.shell(beside, "cat /proc/modules").contains("virtio_mem "));
        }
    }

    @Test
    void imageWithItsOwnInitrdUsesItsModprobe() throws Exception {
        GuestDisk.initrd(linux, work.resolve("foreign"));
        Initramfs.agentOnly(work.resolve("agent"));
        Files.write(work.resolve("foreign"), Files.readAllBytes(work.resolve("agent")), StandardOpenOption.APPEND);
        try (QemuGuest other = start("initrd", "foreign", "rdinit=/stardust-agent");
                GuestAgent beside = other.connect()) {
            GuestHotplug client = new GuestHotplug(beside, LIMIT);
            assertFails("lacks the driver virtio_mem. Install modprobe", client.prepare(Driver.MEMORY));
            Path module = Files.write(work.resolve("module"), linux.modules().content("virtio_mem"));
            await(beside.upload(module, "/virtio_mem.ko", ForkJoinPool.commonPool()));
            QemuGuest.shell(beside, "printf '#!/bin/sh\\ninsmod /$3.ko' >/sbin/modprobe; chmod +x /sbin/modprobe");
            await(client.prepare(Driver.MEMORY));
        }
    }
}

package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.bench.vmm.BenchPrograms;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Snapshots, restores and clones running Linux guests. */
@Tag("linux-portable")
@Timeout(240)
@ExtendWith(PortableNodes.Pair.class)
class PortableSnapshotTest {
    private static final String COUNT = "n=0; while :; do n=$((n + 1)); echo $n >/run/count; sleep 1; done";

    private static PortableNodes pair;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    @AfterEach
    void removeAll() throws Exception {
        for (String vm : pair.cli().run("ps", "-q").ok().out().lines().toList()) {
            pair.remove(vm);
        }
        for (String snapshot : snapshots()) {
            pair.cli().run("snapshot", "rm", snapshot).ok();
        }
    }

    private static List<String> snapshots() throws Exception {
        return pair.cli().run("snapshot", "ls", "-q").ok().out().lines().toList();
    }

    private static void runCounting(String vm) throws Exception {
        pair.run("-d", "--memory", "128MiB", "--name", vm, "busybox", "sh", "-c", COUNT)
                .ok();
        pair.awaitReady(vm);
    }

    @Test
    void restoreRollsBackTheVmAndKeepsASafetySnapshot() throws Exception {
        runCounting("shop");
        pair.shell(
                "shop",
                "echo good >/root/state; sync; echo early >/run/memory; mkdir -p /etc/stardust; cd /etc/stardust;"
                        + " printf '#!/bin/sh\\necho $1 >/run/hook' >resumed; chmod +x resumed");
        int counted = count("shop");
        assertEquals(
                "shop-1\n",
                pair.cli()
                        .run("snapshot", "create", "shop", "-m", "before it")
                        .ok()
                        .out());
        pair.shell("shop", "echo bad >/root/state; sync; echo late >/run/memory");

        String said =
                pair.cli().run("snapshot", "restore", "shop", "shop-1").ok().out();

        assertEquals("shop was restored to shop-1; its previous state is saved as shop-2\n", said);
        assertEquals("good\nearly\nshop\n", pair.shell("shop", "cat /root/state /run/memory; hostname"));
        assertTrue(count("shop") >= counted, "the counter must resume from its saved value");
        assertEquals("restored\n", pair.shell("shop", "until grep . /run/hook 2>/dev/null; do sleep 0.1; done"));
        pair.cli().run("snapshot", "restore", "shop", "shop-2").ok();
        assertEquals(
                "bad\nlate\n",
                pair.shell("shop", "cat /root/state /run/memory"),
                "the safety snapshot must hold the state before the restore");

        assertTrue(copiedBytes("shop-3") < copiedBytes("shop-1") / 2, "only the changes since the restore");
        String tree = pair.cli().run("snapshot", "ls").ok().out();
        assertTrue(tree.contains("\n|- shop-2 ") && tree.contains("\n`- shop-3 "), tree);

        pair.cli().run("reset", "--forget", "shop").ok();
        pair.awaitReady("shop");
        assertEquals("", pair.shell("shop", "ls /root"), "a reset must restore the initial disk");

        // Each snapshot is complete without the others.
        pair.cli().run("snapshot", "rm", "shop-2", "shop-3").ok();
        pair.cli().run("snapshot", "restore", "--forget", "shop", "shop-1").ok();
        assertEquals("good\n", pair.shell("shop", "cat /root/state"));
        assertEquals(List.of("shop-1"), snapshots());
    }

    @Test
    @Tag("soak")
    void savedMemoryIsNotResumedAfterTheDiskHasChanged() throws Exception {
        runCounting("moved");
        pair.cli().run("snapshot", "create", "moved").ok();
        pair.cli().run("snapshot", "restore", "--forget", "moved", "moved-1").ok();
        pair.shell("moved", "echo new >/root/new; sync; echo gone >/run/memory");
        pair.cli().run("stop", "moved").ok();
        assertEquals(
                "moved-2\n", pair.cli().run("snapshot", "create", "moved").ok().out());

        pair.cli().run("start", "moved").ok();
        pair.awaitReady("moved");
        assertEquals(
                "new\n", pair.shell("moved", "cat /root/new; [ ! -e /run/memory ]"), "the VM must boot from its disk");

        // A snapshot of a stopped VM contains only its disk.
        pair.cli().run("run", "--name", "other", "--from", "moved-2").ok();
        pair.awaitReady("other");
        assertEquals("new\n", pair.shell("other", "cat /root/new"));
    }

    @Test
    @Tag("soak")
    void stoppedVmsSnapshotOutlastsAResizeAndARemoval() throws Exception {
        runCounting("grown");
        String sum = pair.shell(
                "grown", "dd if=/dev/urandom bs=1M count=64 2>/dev/null | base64 >/root/data; sync; md5sum /root/data");
        pair.cli().run("stop", "grown").ok();
        pair.cli().run("update", "grown", "--disk-size", "11GiB").ok();

        // The highest compression level keeps the snapshot busy during the next two commands.
        FutureTask<Cli.Answer> snapshot =
                new FutureTask<>(() -> pair.cli().runLong("snapshot", "create", "grown", "--level", "19"));
        new Thread(snapshot).start();
        eventually(
                "the snapshot is being stored",
                () -> snapshot.isDone()
                        || pair.vm("grown").path("operation").asText().equals("storing a snapshot"));
        pair.cli().run("start", "grown").ok();
        pair.remove("grown");

        assertEquals("grown-1\n", snapshot.get().ok().out());
        pair.cli().run("run", "--name", "copy", "--from", "grown-1").ok();
        pair.awaitReady("copy");
        assertEquals(sum, pair.shell("copy", "md5sum /root/data"));
    }

    @Test
    void clonesResumeWithTheirOwnIdentity() throws Exception {
        int port = PortableNodes.freePort();
        pair.run(
                        "-d",
                        "--memory",
                        "128MiB",
                        "--name",
                        "first",
                        "-p",
                        "127.0.0.1:" + port + ":80",
                        "busybox",
                        "sh",
                        "-c",
                        COUNT)
                .ok();
        pair.awaitReady("first");
        pair.shell(
                "first",
                """
                echo of all >/root/shared; mkdir /etc/ssh; echo first >/etc/ssh/ssh_host_ed25519_key
                echo '#!/bin/sh
                cat /proc/sys/kernel/random/uuid >/etc/ssh/ssh_host_ed25519_key' >/bin/ssh-keygen; chmod +x /bin/ssh-keygen
                """);
        int counted = count("first");
        assertLeasesTheFirstAddress("first");

        pair.cli().run("clone", "first", "--count", "2").ok();
        pair.cli()
                .run("clone", "first", "--name", "far", "--host", pair.second().name())
                .ok();

        List<String> copies = List.of("first-clone-1", "first-clone-2", "far");
        String asked = "cat /root/shared; hostname; echo id $(cat /etc/machine-id); head -c 16 /dev/urandom | md5sum;"
                + " until grep . /etc/ssh/ssh_host_ed25519_key 2>/dev/null; do sleep 0.1; done;"
                + " cat /sys/class/net/eth0/address";
        Set<String> seen = new HashSet<>(pair.shell("first", asked).lines().toList());
        for (String copy : copies) {
            pair.awaitReady(copy);
            List<String> told = pair.shell(copy, asked).lines().toList();
            assertEquals("of all", told.get(0));
            assertEquals(copy, told.get(1), "a clone must have its own hostname");
            assertTrue(seen.add(told.get(2)), "a clone must have its own machine id");
            assertTrue(seen.add(told.get(3)), "a clone must have its own random numbers");
            assertTrue(seen.add(told.get(4)), "a clone must have its own SSH host key");
            assertTrue(seen.add(told.get(5)), "a clone must have its own MAC address");
            assertTrue(count(copy) >= counted, "a clone's programs must resume");
            pair.shell(copy, "echo own >/root/shared");
        }
        assertEquals("of all\n", pair.shell("first", "cat /root/shared"));
        assertLeasesTheFirstAddress("far");
        pair.run("-d", "--memory", "128MiB", "-p", port + ":80", "busybox", "sleep", "9")
                .refused(125, "port " + port, "already published for VM first");
        Cli.Answer taken = pair.cli().run("clone", "first", "--name", "far");
        assertEquals(4, taken.code());
        assertTrue(taken.err().contains("a VM named far already exists"), taken.err());

        pair.shell("far", "echo not synced >/root/shared");
        pair.cli()
                .run("snapshot", "create", "far", "--name", "disks", "--type", "disk")
                .ok();
        pair.cli().run("clone", "disks", "--name", "booted").ok();
        List<String> booted = pair.shell("booted", asked).lines().toList();
        assertEquals("not synced", booted.get(0));
        booted.forEach(line -> assertTrue(seen.add(line), "a booted clone shares this with another VM: " + line));
    }

    /** On QEMU's user network, published ports lead to that address only. */
    private static void assertLeasesTheFirstAddress(String vm) throws Exception {
        if (pair.vm(vm).path("hypervisor").asText().startsWith("qemu")) {
            String lease = pair.shell(vm, "busybox udhcpc -i eth0 -n -q -f -s /bin/true 2>&1");
            assertTrue(lease.contains("lease of 10.0.2.15 obtained"), lease);
        }
    }

    @Test
    @Tag("soak")
    void aCopyKeepsItsNewIdentityAndAnImageCanAskToKeepItsOwn() throws Exception {
        Cli cli = pair.cli();
        String identity = "cat /etc/machine-id /sys/class/net/eth0/address";
        pair.run("-d", "--memory", "128MiB", "--name", "locked", "--read-only", "busybox", "sleep", "1000")
                .ok();
        cli.run("clone", "locked", "--name", "twin").ok();
        String ofTwin = pair.shell("twin", identity + "; ! touch /written 2>/dev/null");
        pair.shell("locked", identity).lines().forEach(line -> assertFalse(ofTwin.contains(line), line));
        cli.run("restart", "twin").ok();
        assertEquals(ofTwin, pair.shell("twin", identity));
        cli.run("snapshot", "create", "twin", "--type", "disk").ok();
        cli.run("snapshot", "restore", "--forget", "twin", "twin-1").ok();
        assertEquals(ofTwin, pair.shell("twin", identity));

        runCounting("pinned");
        String id =
                pair.shell("pinned", "mkdir -p /etc/stardust; touch /etc/stardust/keep-identity; cat /etc/machine-id");
        cli.run("snapshot", "create", "pinned", "--type", "disk").ok();
        cli.run("clone", "pinned-1", "--name", "booted").ok();
        cli.run("clone", "pinned", "--name", "resumed").ok();
        assertEquals(id, pair.shell("booted", "cat /etc/machine-id"));
        assertEquals(id, pair.shell("resumed", "cat /etc/machine-id"));
    }

    @Test
    @Tag("soak")
    void snapshotIncludesVolumesAndEachCopyGetsItsOwn() throws Exception {
        pair.run("-d", "--memory", "128MiB", "--name", "store", "-v", "facts:/data", "busybox", "sh", "-c", COUNT)
                .ok();
        pair.awaitReady("store");
        assertEquals("store\n", pair.shell("store", "echo right >/data/fact; sync; cat /etc/hostname"));
        pair.cli().run("snapshot", "create", "store").ok();
        pair.shell("store", "echo wrong >/data/fact; sync");
        pair.cli()
                .run(
                        "run",
                        "--name",
                        "later",
                        "--from",
                        "store-1",
                        "-p",
                        pair.first().portBase() + ":80")
                .refused(4, "cannot be opened");
        pair.cli().run("clone", "store", "--name", "later").ok();

        pair.cli().run("snapshot", "restore", "store", "store-1").ok();

        assertEquals("right\n", pair.shell("store", "echo 3 >/proc/sys/vm/drop_caches; cat /data/fact"));
        assertEquals("wrong\n", pair.shell("later", "cat /data/fact; echo own >/data/fact; sync"));
        pair.cli().run("stop", "store", "later").ok();
        pair.cli().run("start", "store", "later").ok();
        pair.awaitReady("store");
        pair.awaitReady("later");
        assertEquals("right\n", pair.shell("store", "cat /data/fact"));
        assertEquals("own\n", pair.shell("later", "cat /data/fact"));
        String volumes = pair.cli().run("volume", "ls", "-q").ok().out();
        assertTrue(volumes.contains("facts") && volumes.contains("later.facts"), volumes);
        pair.remove("store");
        pair.remove("later");
        pair.cli().run("volume", "rm", "facts", "later.facts").ok();
    }

    @Test
    @Tag("soak")
    void scheduleKeepsItsNewestSnapshotsAndDiffShowsChanges(@TempDir Path dir) throws Exception {
        String vm = "name: timed\nvms: [{name: timed, image: busybox, memory: 128MiB, hypervisor: "
                + PortableNodes.HYPERVISOR + ", networks: [{type: nat}]," + " command: [sleep, '1000']%s}]";
        Path file = Files.writeString(dir.resolve("timed.yaml"), vm.formatted(""));
        pair.cli().run("deploy", file.toString()).ok();
        pair.shell("timed", "cd /root; echo one >changed; echo two >gone; echo same >same; touch /run/memory");
        pair.cli()
                .run("snapshot", "create", "timed", "--name", "mine", "--type", "disk", "--quiesce", "--level", "9")
                .ok();
        Files.writeString(file, vm.formatted(", snapshots: {every: 1s, keepLast: 1, includeCpuState: false}"));
        pair.cli().run("deploy", file.toString()).ok();

        pair.shell("timed", "cd /root; echo ONE >changed; rm gone; mkdir new; test -e /run/memory");
        String diff = pair.cli().run("snapshot", "diff", "mine").ok().out();
        assertEquals(
                List.of("C /root/changed  4 B -> 4 B", "D /root/gone  4 B", "A /root/new/"),
                diff.lines().skip(1).toList(),
                diff);
        eventually("a newer scheduled snapshot has replaced the first", () -> {
            JsonNode all = pair.nodes().client(pair.first()).get("/snapshots");
            return all.findValuesAsText("name").toString().matches("\\[mine, timed-(?!1])[0-9]+]")
                    && all.findValuesAsText("memoryMib").equals(List.of("0", "0"));
        });
    }

    @Test
    void cloneIsReseededAndRunsItsHookBeforeProgramsResume() throws Exception {
        String draws = "cd /run; while :; do read x </proc/sys/kernel/random/uuid; echo $x >>drawn; done";
        pair.run("-d", "--memory", "128MiB", "--name", "dice", "busybox", "sh", "-c", draws)
                .ok();
        pair.shell(
                "dice",
                "mkdir -p /etc/stardust; cd /etc/stardust; printf '#!/bin/sh\\necho $1 >>/run/drawn' >resumed; chmod +x resumed");

        pair.cli().run("clone", "dice", "--count", "2").ok();

        // The first number after the hook may have been drawn before the snapshot.
        String read =
                "cd /run; until [ $(grep -A2 copy drawn | wc -l) = 3 ]; do sleep 0.1; done; grep -n -A2 copy drawn";
        List<String> one = pair.shell("dice-clone-1", read).lines().toList();
        List<String> two = pair.shell("dice-clone-2", read).lines().toList();
        assertEquals(one.get(0), two.get(0), "no clone may read a random number before its hook runs");
        assertNotEquals(one.get(2), two.get(2));
        pair.shell("dice", "! grep copy /run/drawn && ! grep 'tracing stop' /proc/[0-9]*/status");
    }

    @Test
    @Tag("soak")
    void memoryOnlySnapshotRestoresOnlyOverUnchangedDisks() throws Exception {
        Cli cli = pair.cli();
        runCounting("mind");
        pair.shell("mind", "echo early >/run/memory; mount -o remount,ro /");
        cli.run("snapshot", "create", "mind", "--type", "device", "--name", "devices", "--with-memory", "mind-1")
                .ok();
        // Garbage collection fails if it follows the ids of the disks, which were not stored.
        cli.run("prune").ok();
        pair.shell("mind", "echo late >/run/memory");
        assertEquals(
                "mind was restored to devices\nIts memory comes from snapshot mind-1.\n",
                cli.run("snapshot", "restore", "--forget", "mind", "devices")
                        .ok()
                        .out());
        assertEquals("early\n", pair.shell("mind", "cat /run/memory"));
        pair.shell("mind", "echo late >/run/memory");

        assertEquals(
                "mind was restored to mind-1\n",
                cli.run("snapshot", "restore", "--forget", "mind", "mind-1")
                        .ok()
                        .out());
        assertEquals(
                "early\n", pair.shell("mind", "cat /run/memory; mount -o remount,rw /; echo new >/root/new; sync"));

        String said = cli.run("snapshot", "restore", "mind", "mind-1").ok().out();
        assertTrue(said.matches("mind boots from its disks, .* have changed since.* saved as mind-2\n"), said);
        assertEquals("new\n", pair.shell("mind", "cat /root/new; [ ! -e /run/memory ]"));
    }

    @Test
    void invalidSnapshotRequestsAreRefusedWithAReason() throws Exception {
        pair.run("-d", "--memory", "128MiB", "--name", "one", "busybox", "sleep", "1000")
                .ok();
        pair.cli()
                .run("snapshot", "create", "one", "--name", "keep", "--quiesce")
                .ok();
        assertRefused(4, "snapshot keep already exists", "snapshot", "create", "one", "--name", "keep");
        assertRefused(3, "there is no snapshot kep", "snapshot", "restore", "one", "kep");
        assertRefused(2, "incremental, full, disk, memory or device", "snapshot", "create", "one", "--type", "half");
        pair.cli()
                .run("snapshot", "create", "one", "--name", "part", "--type", "device")
                .ok();
        JsonNode part = pair.nodes().client(pair.first()).get("/snapshots/part");
        assertTrue(
                part.has("state")
                        && part.path("memoryMib").asInt() == 0
                        && !part.path("devices").isEmpty(),
                part.toString());
        assertRefused(6, "is of type device and has no disks", "clone", "part");
        assertEquals(
                "",
                pair.cli()
                        .run("snapshot", "prune", "one", "--keep-last", "1")
                        .ok()
                        .out());
        assertRefused(2, "needs unchanged", "snapshot", "create", "one", "--type", "memory", "--quiesce");
        assertRefused(3, "no VM none", "snapshot", "create", "none");
        assertRefused(2, "which has 128 MiB of memory", "run", "--name", "x", "--from", "keep", "--memory", "64M");
        assertRefused(2, "whose networks are nat", "run", "--name", "x", "--from", "keep", "--net", "bridge:br9");

        pair.cli()
                .run("snapshot", "create", "one", "--name", "root", "--type", "full")
                .ok();
        assertTrue(
                pair.cli().run("snapshot", "ls").ok().out().contains("\nroot "),
                "a full snapshot must start a new tree");
        String said = pair.cli()
                .run("snapshot", "restore", "--forget", "one", "part")
                .ok()
                .out();
        assertTrue(said.contains("the snapshot has device state but no memory"), said);
    }

    @Test
    @Tag("soak")
    void pruneKeepsWhatIsNeededAndANamesakeInheritsNoSnapshots(@TempDir Path dir) throws Exception {
        Cli cli = pair.cli();
        Path file = Files.writeString(
                dir.resolve("heir.yaml"),
                "name: heir\nvms: [{name: heir, memory: 32MiB, restart: always, restartFrom: snapshot, snapshots: {every: 1d}}]");
        cli.run("deploy", file.toString()).ok();
        for (String name : List.of("gold", "needed", "old", "last")) {
            cli.run("snapshot", "create", "heir", "--name", name).ok();
        }
        cli.run("snapshot", "protect", "gold").ok();
        cli.run("snapshot", "restore", "heir", "needed").ok();

        Cli.Answer dry = cli.run("snapshot", "prune", "heir", "--keep-last", "1", "--dry-run")
                .ok();
        assertEquals("would remove old\n", dry.out());
        assertTrue(dry.err().contains("keeping gold") && dry.err().contains("keeping needed"), dry.err());
        assertEquals(
                "old\n",
                cli.run("snapshot", "prune", "heir", "--keep-last", "1").ok().out());
        cli.run("snapshot", "rm", "needed").refused(4, "restarts from it");
        cli.run("snapshot", "rm", "--force", "gold").refused(4, "it is protected");
        cli.run("snapshot", "unprotect", "gold").ok();
        assertEquals(
                "gold\nneeded\n",
                cli.run("snapshot", "prune", "heir", "--keep-last", "1", "--force")
                        .ok()
                        .out());
        assertFalse(cli.run("snapshot", "ls").ok().out().contains("earlier VM"));

        cli.run("deployment", "rm", "--force", "heir").ok();
        cli.run("run", "-d", "--name", "heir", "--memory", "32MiB").ok();
        assertTrue(cli.run("snapshot", "ls").ok().out().contains("earlier VM"));
        assertEquals(
                "",
                cli.run("snapshot", "prune", "heir", "--keep-last", "0").ok().out());
        cli.run("snapshot", "diff", "last").refused(4, "belongs to an earlier VM");
        String id =
                pair.nodes().client(pair.first()).get("/vms/heir").path("id").asText();
        String said =
                cli.run("snapshot", "restore", "--forget", "heir", "last").ok().out();
        assertTrue(said.contains("belongs to an earlier VM named heir"), said);
        assertEquals(
                id,
                pair.nodes().client(pair.first()).get("/vms/heir").path("id").asText("none"));
    }

    @Test
    @Tag("soak")
    void partialSnapshotsStoreNoDiskData() throws Exception {
        runCounting("lean");
        pair.cli().run("snapshot", "create", "lean").ok();
        pair.shell("lean", "dd if=/dev/urandom of=/root/file bs=1M count=16 iflag=fullblock oflag=direct; sync");
        pair.cli().run("snapshot", "create", "lean", "--type", "memory").ok();
        pair.cli().run("snapshot", "create", "lean", "--type", "device").ok();
        pair.cli()
                .run("snapshot", "create", "lean", "--include-cpu-state", "false")
                .ok();
        pair.cli()
                .run("snapshot", "create", "lean", "--include-devices", "false")
                .ok();

        for (String partial : List.of("lean-2", "lean-3")) {
            assertTrue(snapshot(partial).path("ownBytes").asLong() < 12 << 20, partial);
        }
        JsonNode disks = snapshot("lean-4");
        assertTrue(disks.path("ownBytes").asLong() >= 16 << 20 && !disks.has("state"), disks.toString());
        assertEquals(
                snapshot("lean-3").path("devices").findValuesAsText("name"),
                disks.path("devices").findValuesAsText("name"));
        assertTrue(snapshot("lean-5").path("devices").isEmpty());
    }

    @Test
    @Tag("soak")
    void scatteredWritesCostAtMostTwiceTheirPages(@TempDir Path directory) throws Exception {
        Cli cli = pair.cli();
        pair.run(
                        "-d",
                        "--memory",
                        "256MiB",
                        "--name",
                        "spread",
                        "--host",
                        pair.first().name(),
                        "--tmpfs",
                        "/m:size=160m",
                        "busybox",
                        "sleep",
                        "1000")
                .ok();
        cli.run("cp", BenchPrograms.program("noise", directory, "-static").toString(), "spread:/bin/")
                .ok();
        pair.shell("spread", "noise write /m/f 128; sync");
        cli.run("snapshot", "create", "spread").ok();
        // After a restore, the changes are known on every host kernel.
        cli.run("snapshot", "restore", "--forget", "spread", "spread-1").ok();
        long changed = PageRuns.PAGE_BYTES
                * Long.parseLong(
                        pair.shell("spread", "noise scatter /m/f 128 5 1").strip());

        cli.run("snapshot", "create", "spread").ok();

        JsonNode saved = snapshot("spread-2");
        assertTrue(saved.path("ownBytes").asLong() > changed, changed + " bytes changed: " + saved);
        assertTrue(saved.path("ownBytes").asLong() < 2 * changed, changed + " bytes changed: " + saved);
        String sum = pair.shell("spread", "md5sum /m/f");
        cli.run("snapshot", "rm", "spread-1").ok();
        cli.run("clone", "spread-2", "--name", "far", "--host", pair.second().name())
                .ok();
        assertEquals(sum, pair.shell("far", "md5sum /m/f"));
        String bundle = directory.resolve("spread.smolmachine").toString();
        cli.run("pack", "spread-2", "-o", bundle).ok();
        cli.run("run", bundle, "--name", "packed").ok();
        assertEquals(sum, pair.shell("packed", "md5sum /m/f"));
    }

    @Test
    @Tag("soak")
    void incrementalSnapshotsOutlastTheirParentsAndANodeRestart() throws Exception {
        Cli cli = pair.cli();
        pair.run(
                        "-d",
                        "--memory",
                        "192MiB",
                        "--name",
                        "step",
                        "--host",
                        pair.first().name(),
                        "--balloon",
                        "--tmpfs",
                        "/m:size=64m",
                        "busybox",
                        "sleep",
                        "1000")
                .ok();
        String write = "dd if=/dev/urandom of=/m/$$ bs=1M count=2 2>/dev/null; md5sum /m/*";
        pair.shell("step", write + "; yes | head -c 30000000 >/m/freed");
        cli.run("snapshot", "create", "step").ok();
        pair.shell("step", write);
        LocalCluster.killNode(pair.first());
        pair.nodes().start(pair.first());
        pair.nodes().awaitState(pair.first(), "member", PortableNodes.LIMIT_MS);
        pair.awaitReady("step");
        cli.run("snapshot", "create", "step").ok();
        pair.shell("step", "rm /m/freed");
        cli.run("balloon", "step", "64MiB").ok();
        String third = pair.shell("step", write);
        cli.run("snapshot", "create", "step").ok();
        pair.shell("step", write);
        cli.run("snapshot", "create", "step", "--name", "deleted").ok();
        cli.run("snapshot", "rm", "deleted").ok();
        String fourth = pair.shell("step", write);
        cli.run("snapshot", "create", "step").ok();
        cli.run("snapshot", "rm", "step-1", "step-2").ok();
        cli.run("prune").ok();

        cli.run("snapshot", "restore", "--forget", "step", "step-3").ok();
        assertEquals(third, pair.shell("step", "md5sum /m/*"));
        cli.run("snapshot", "restore", "--forget", "step", "step-4").ok();
        assertEquals(fourth, pair.shell("step", "md5sum /m/*"));
    }

    private static JsonNode snapshot(String name) {
        return pair.nodes().client(pair.first()).get("/snapshots/" + name);
    }

    private static long copiedBytes(String name) {
        return snapshot(name).path("copiedBytes").asLong();
    }

    private static void assertRefused(int code, String words, String... command) throws Exception {
        Cli.Answer answer = pair.cli().run(command);
        assertEquals(code, answer.code(), answer.err());
        assertTrue(answer.err().contains(words), answer.err());
    }

    private static int count(String vm) throws Exception {
        return Integer.parseInt(
                pair.shell(vm, "until n=$(cat /run/count) && [ -n \"$n\" ]; do sleep 0.05; done; echo $n")
                        .strip());
    }
}

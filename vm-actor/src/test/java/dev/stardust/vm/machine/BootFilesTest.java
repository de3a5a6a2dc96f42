package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.vm.host.encryption.PlainFiles;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BootFilesTest {
    @TempDir
    Path dir;

    @Test
    void copiesBiosIntoVmDirectory() throws IOException {
        Boot bios = new Boot(null, null, null, BootSpec.Protocol.BIOS, null);
        MachineOptions withCd = MachineOptions.NONE.withCd("ab12");
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("pc")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(bios)
                .disks(List.of())
                .networks(List.of())
                .extras(withCd)
                .hypervisor(Hypervisor.AUTO)
                .build();
        Boot started = new BootFiles(dir, null).prepare(spec, dir, null);
        Path copy = dir.resolve("BIOS");
        assertEquals(bios.withFiles(copy.toString(), null), started);
        assertEquals(-1, Files.mismatch(Path.of("/usr/share/seabios/bios-256k.bin"), copy));
    }

    private static ResolvedSpec spec(String name, Boot boot, MachineOptions extras) {
        return ResolvedSpec.builder()
                .name(name)
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(boot)
                .disks(List.of())
                .networks(List.of())
                .extras(extras)
                .hypervisor(Hypervisor.AUTO)
                .build();
    }

    private Path file(String name) throws IOException {
        return Files.writeString(dir.resolve(name), name);
    }

    private static List<Path> filesIn(Path directory) throws IOException {
        try (Stream<Path> all = Files.walk(directory)) {
            return all.filter(file -> Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS))
                    .toList();
        }
    }

    @Test
    void encryptedHostKeepsCopiesOnlyInMemoryAndOnlyDuringTheStart() throws IOException {
        Boot boot = new Boot(file("k").toString(), file("i").toString(), null, BootSpec.Protocol.AUTO, null)
                .withModules(List.of(new Boot.Loaded(file("m").toString(), "")));
        Path vm = Files.createDirectories(DataLayout.vms(dir).resolve("a"));
        new BootFiles(dir, null).prepare(spec("a", boot, MachineOptions.NONE), vm, null);
        assertEquals(3, filesIn(vm).size());

        Files.createFile(DataLayout.encryptionMark(dir));
        new PlainFiles(dir).remove(DataLayout.raft(dir, 0));
        BootFiles files = new BootFiles(dir, null);
        Boot started = files.prepare(spec("a", boot, MachineOptions.NONE), vm, null);
        assertEquals(List.of(), filesIn(vm));
        assertEquals("i", Files.readString(Path.of(started.initrd())));
        assertEquals("m", Files.readString(vm.resolve("module-0")));
        files.release("a");
        assertEquals(List.of(), filesIn(DataLayout.ram(dir)));
    }

    @Test
    void encryptedHostExtractsAnIsoIntoMemory() throws Exception {
        Path tree = dir.resolve("tree");
        Files.writeString(
                Files.createDirectories(tree.resolve("boot/grub")).resolve("grub.cfg"),
                "menuentry a {\nlinux /k\ninitrd /k\n}\n");
        Files.writeString(tree.resolve("k"), "kernel");
        Path iso = dir.resolve("iso");
        Tool.run(
                "xorriso",
                "to create an ISO",
                List.of("xorriso", "-as", "mkisofs", "-R", "-o", iso.toString(), tree.toString()));
        Files.createFile(DataLayout.encryptionMark(dir));
        Path vm = Files.createDirectory(dir.resolve("vm"));
        try (ChunkStore chunks = ChunkStore.open(DataLayout.segments(dir))) {
            String cd = ManifestFiles.store(chunks, iso).hex();
            new BootFiles(dir, chunks).prepare(spec("a", Boot.TEST_GUEST, MachineOptions.NONE.withCd(cd)), vm, null);
        }
        assertEquals(List.of(), filesIn(vm));
        assertEquals(2, filesIn(DataLayout.ram(dir)).size());
    }

    @Test
    void encryptedHostEvictsOldKernelsUnlessAVmIsStarting() throws IOException {
        Files.createFile(DataLayout.encryptionMark(dir));
        List<Path> kernels = new ArrayList<>();
        try (ChunkStore chunks = ChunkStore.open(DataLayout.segments(dir))) {
            BootFiles files = new BootFiles(dir, chunks);
            for (String vm : List.of("starting", "old", "recent", "last")) {
                StoredFile stored =
                        new StoredFile(ManifestFiles.store(chunks, file(vm)).hex(), 1, "");
                ImageLinux linux = new ImageLinux(stored, stored, null, "/dev/vda", "ext4", "agent", "");
                kernels.add(Path.of(files.prepare(
                                spec(vm, Boot.TEST_GUEST, MachineOptions.NONE)
                                        .withSystem(
                                                List.of(new ResolvedSpec.Disk("cc", false, DiskLimit.NONE)),
                                                linux,
                                                null),
                                dir,
                                () -> "")
                        .kernel()));
                if (!vm.equals("starting")) {
                    files.release(vm);
                }
            }
        }
        assertEquals(
                List.of(true, false, true, true),
                kernels.stream().map(Files::exists).toList());
    }
}

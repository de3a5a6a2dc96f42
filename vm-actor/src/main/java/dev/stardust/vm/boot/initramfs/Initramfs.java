package dev.stardust.vm.boot.initramfs;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/** Builds the initramfs that contains the guest agent; see docs/internals/formats-agent.md. */
public final class Initramfs {
    private static final String AGENT = "/dev/stardust/vm/guest/agent/stardust-agent";

    private Initramfs() {}

    /**
     * Writes an initramfs for an image without its own initrd. It has the agent as init and the kernel modules that a
     * guest may need.
     *
     * @param modulesRoot the kernel's {@code lib/modules/VERSION}, or null if everything is built in
     * @param out the archive, replaced if it exists
     */
    public static void own(Path modulesRoot, Path out) throws IOException {
        own(modulesRoot, true, out);
    }

    /** Like {@link #own(Path, Path)}, but can omit the drivers of persistent memory, which take time to unpack. */
    public static void own(Path modulesRoot, boolean persistentMemory, Path out) throws IOException {
        own(modulesRoot, persistentMemory, NfsRole.NONE, out);
    }

    /** Also includes the modules for shared volumes. */
    public static void own(Path modulesRoot, boolean persistentMemory, NfsRole nfs, Path out) throws IOException {
        try (CpioWriter cpio = new CpioWriter(new BufferedOutputStream(Files.newOutputStream(out)))) {
            cpio.directory("dev");
            cpio.directory("proc");
            cpio.directory("sys");
            cpio.program("init", agent());
            if (modulesRoot != null) {
                modules(KernelModules.read(modulesRoot), persistentMemory, nfs, cpio);
            }
        }
    }

    private static void modules(KernelModules kernel, boolean persistentMemory, NfsRole nfs, CpioWriter cpio)
            throws IOException {
        ModuleTable table = ModuleTable.of(kernel, persistentMemory, nfs);
        cpio.directory("modules");
        cpio.file("modules/table", (String.join("\n", table.lines()) + "\n").getBytes(StandardCharsets.UTF_8));
        for (Map.Entry<String, String> module : table.files().entrySet()) {
            cpio.file("modules/" + module.getValue(), kernel.content(module.getKey()));
        }
    }

    /**
     * Writes an archive with only the agent, to append to an image's own initrd after padding that to four bytes. With
     * {@code rdinit=/stardust-agent}, the agent runs alongside the image's init.
     *
     * @param out the archive, replaced if it exists
     */
    public static void agentOnly(Path out) throws IOException {
        try (CpioWriter cpio = new CpioWriter(new BufferedOutputStream(Files.newOutputStream(out)))) {
            cpio.program("stardust-agent", agent());
        }
    }

    /** Returns the statically linked agent binary. */
    public static byte[] agent() throws IOException {
        try (InputStream in = Initramfs.class.getResourceAsStream(AGENT)) {
            if (in == null) {
                throw new IOException("this build does not include the guest agent: rebuild or reinstall Stardust");
            }
            return in.readAllBytes();
        }
    }
}

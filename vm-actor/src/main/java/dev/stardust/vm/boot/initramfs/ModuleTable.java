package dev.stardust.vm.boot.initramfs;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * Selects the kernel modules for the initramfs and decides when the guest agent loads them. Each module costs
 * milliseconds under emulation, so only those for present devices and the root file system load before the guest is
 * ready. docs/internals/formats-agent.md has the format.
 *
 * @param files each module's file name in the guest, in a valid load order
 * @param lines the lines of the table
 */
record ModuleTable(Map<String, String> files, List<String> lines) {
    /** Drivers, loaded when there is a device for them. */
    private static final List<String> DEVICES = List.of(
            "virtio_pci",
            "virtio_mmio",
            "virtio_blk",
            "virtio_net",
            "virtio_console",
            "virtio_rng",
            "virtio_mem",
            "virtio_scsi",
            "sd_mod",
            "sr_mod",
            "vmw_vsock_virtio_transport",
            "virtiofs");

    /** Loaded if the root file system has that type. */
    private static final List<String> FILESYSTEMS =
            List.of("ext4", "xfs", "btrfs", "isofs", "squashfs", "erofs", "overlay");

    /** Loaded after the guest is ready, for its workload and for hot-plugged devices. */
    private static final List<String> LATER = List.of(
            "button",
            "evdev",
            "virtio_balloon",
            "virtio_blk",
            "virtio_net",
            "virtio_scsi",
            "sd_mod",
            "sr_mod",
            "af_packet",
            "overlay",
            "fuse",
            "isofs",
            "squashfs",
            "vfat",
            "nls_cp437",
            "nls_iso8859_1");

    /** Loaded if the VM has persistent memory. With the driver first, the kernel does not search for one. */
    private static final List<String> PERSISTENT = List.of("nd_pmem", "nd_e820");

    /** Loaded if the VM has a DAX window, which Linux treats as persistent memory. */
    private static final List<String> WINDOW = List.of("nd_pmem", "virtio_pmem");
    /** Stay in the guest's memory as files until the host adds a device that needs them. */
    private static final List<String> HOTPLUG =
            List.of("virtio_mem", "virtio_balloon", "virtio_net", "virtiofs", "ext4");

    private static final String FILESYSTEM = "fs-";

    /** The agent's limit. */
    private static final int MAX_PATTERN_CHARACTERS = 200;

    /** Builds the table from the wanted modules that this kernel has as loadable files. */
    static ModuleTable of(KernelModules kernel, boolean persistentMemory, NfsRole nfs) throws IOException {
        Map<String, String> files = new LinkedHashMap<>();
        List<String> lines = new ArrayList<>();
        for (String name : DEVICES) {
            for (String pattern : kernel.has(name) ? kernel.aliases(name) : List.<String>of()) {
                add(kernel, pattern, name, files, lines);
            }
        }
        for (String name : FILESYSTEMS) {
            for (String pattern : kernel.has(name) ? kernel.aliases(name) : List.<String>of()) {
                if (pattern.startsWith(FILESYSTEM)) {
                    add(kernel, pattern, name, files, lines);
                }
            }
        }
        for (String name : LATER) {
            if (kernel.has(name)) {
                add(kernel, "later", name, files, lines);
            }
        }
        for (String name : PERSISTENT) {
            if (persistentMemory && kernel.has(name)) {
                add(kernel, "persistent", name, files, lines);
            }
        }
        for (String name : WINDOW) {
            if (persistentMemory && kernel.has(name)) {
                add(kernel, "window", name, files, lines);
            }
        }
        for (String name : HOTPLUG) {
            if (kernel.has(name)) {
                add(kernel, "hotplug-" + name, name, files, lines);
            }
        }
        if (nfs != NfsRole.NONE && kernel.has(nfs.module)) {
            add(kernel, "nfs", nfs.module, files, lines);
        }
        return new ModuleTable(files, lines);
    }

    private static void add(
            KernelModules kernel, String pattern, String name, Map<String, String> files, List<String> lines)
            throws IOException {
        if (pattern.length() > MAX_PATTERN_CHARACTERS) {
            return;
        }
        StringBuilder line = new StringBuilder(pattern);
        for (String each : kernel.loadOrder(List.of(name))) {
            String file = files.computeIfAbsent(each, n -> String.format(Locale.ROOT, "%02d-%s.ko", files.size(), n));
            line.append(' ').append(file);
        }
        lines.add(line.toString());
    }
}

package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.virtio.balloon.HostileBalloon;
import dev.stardust.hypervisor.virtio.blk.HostileDisk;
import dev.stardust.hypervisor.virtio.console.HostileConsole;
import dev.stardust.hypervisor.virtio.mem.HostileMemory;
import dev.stardust.hypervisor.virtio.net.HostileNic;
import dev.stardust.hypervisor.virtio.pmem.HostilePmem;
import dev.stardust.hypervisor.virtio.rng.HostileRng;
import dev.stardust.hypervisor.virtio.scsi.HostileCd;
import dev.stardust.hypervisor.virtio.vsock.HostileVsock;
import java.util.Map;
import java.util.TreeMap;

/** The devices that the fuzzing driver tests, by name. */
final class HostileDevices {
    private HostileDevices() {}

    static Map<String, HostileSubject.Factory> all() {
        Map<String, HostileSubject.Factory> all = new TreeMap<>();
        all.put("balloon", HostileBalloon::new);
        all.put("blk", memory -> new HostileDisk(memory, false));
        all.put("blk, read-only", memory -> new HostileDisk(memory, true));
        all.put("console", memory -> new HostileConsole());
        all.put("mem", memory -> new HostileMemory());
        all.put("net", memory -> new HostileNic());
        all.put("pmem", HostilePmem::new);
        all.put("rng", memory -> new HostileRng());
        all.put("scsi", memory -> new HostileCd());
        all.put("vsock", memory -> new HostileVsock());
        return all;
    }
}

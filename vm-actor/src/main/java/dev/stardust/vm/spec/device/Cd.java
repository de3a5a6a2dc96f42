package dev.stardust.vm.spec.device;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.scsi.ScsiDevice;
import java.io.IOException;
import java.nio.file.Path;
import java.util.regex.Pattern;

/** The CD drive, which presents an ISO image to the guest. */
final class Cd implements DeviceKind {
    private static final Pattern IMAGE = Pattern.compile("[a-z0-9-]{1,40}");

    @Override
    public String name() {
        return "cd";
    }

    @Override
    public DeviceOption option() {
        return new DeviceOption(
                "cd", IMAGE, "an image name", "IMAGE", "Insert this ISO image into the guest's CD drive.");
    }

    @Override
    public JsonNode made(JsonNode wanted, DeviceSite site) throws IOException {
        return wanted == null
                ? null
                : TextNode.valueOf(site.disc(wanted.asText()).toString());
    }

    @Override
    public VirtioDevice ofKvm(JsonNode settings, DeviceSetup setup) throws IOException {
        BlockBackend disc = setup.open(Path.of(settings.asText()));
        try {
            return new ScsiDevice(disc, name());
        } catch (IllegalArgumentException e) {
            disc.close();
            throw e;
        }
    }

    @Override
    public QemuPart ofQemu(JsonNode settings, DeviceSetup setup) throws IOException {
        return QemuPart.of(
                        name(),
                        "-device",
                        "virtio-scsi-pci,id=scsi",
                        "-device",
                        "scsi-cd,bus=scsi.0,drive=cd,serial=cd")
                .drive(setup.open(Path.of(settings.asText())));
    }
}

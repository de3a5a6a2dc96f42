package dev.stardust.ops.cli.vm;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.network.NetworkOption;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Resizes.Attachment;
import dev.stardust.ops.resource.Resizes.Resized;
import java.io.PrintWriter;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "device",
        mixinStandardHelpOptions = true,
        description = "Attach and detach the devices of a VM without a restart.",
        footer = "stardust device ls web",
        subcommands = {DeviceCommand.Add.class, DeviceCommand.Rm.class, DeviceCommand.Ls.class})
public final class DeviceCommand {
    @Command(
            name = "add",
            mixinStandardHelpOptions = true,
            description = "Attach a volume, host directory, disk or network interface.",
            footer = {
                "stardust device add web --volume data:/data",
                "stardust device add web --disk 5GiB",
                "stardust device add web --network nat:8080:80"
            })
    static final class Add extends ResizeCommand {
        @Option(
                names = {"-v", "--volume"},
                paramLabel = "SOURCE:PATH[:ro]",
                description =
                        "Mount a volume (NAME:/path) or a host directory or file (./directory:/path), as with 'stardust run'. A missing volume is created.")
        private String volume;

        @Option(
                names = "--disk",
                paramLabel = "DISK[,OPTION...]",
                description =
                        "Attach an empty disk of a size such as 5GiB, a copy of an image, or a detached disk such as disk-1. Options for a new disk: readonly, limit=100MiB/s, iops=1000.")
        private String disk;

        @Option(
                names = {"--net", "--network"},
                paramLabel = "NETWORK",
                description =
                        "Connect a network: nat, nat:8080:80 or bridge:NAME, optionally followed by ,limit=100Mbit.")
        private String network;

        @Override
        protected Resized fetch(ApiClient client) {
            boolean detached = disk != null && disk.matches("disk-[0-9]");
            return change(
                    client,
                    Resizes.ADD_DEVICE,
                    new Resizes.AddDevice(
                            volume == null ? null : mount(client),
                            disk == null || detached ? null : newDisk(),
                            network == null ? null : ApiClient.JSON.valueToTree(NetworkOption.parse(network)),
                            detached ? disk : null,
                            timeoutS));
        }

        private JsonNode newDisk() {
            Map<String, Object> fields = DiskOption.parse(disk);
            if (Sizes.mib(fields.get("image").toString()).isPresent()) {
                fields.put("size", fields.remove("image"));
            }
            return ApiClient.JSON.valueToTree(fields);
        }

        private JsonNode mount(ApiClient client) {
            Map<String, Object> mount = VolumeMountOption.parse(volume);
            if (mount.containsKey("folder")) {
                HostDirectoryPlacement.requireOnHostOf(client, mount.get("folder"), vm);
            }
            return ApiClient.JSON.valueToTree(mount);
        }

        @Override
        String summary(Resized result) {
            return result.device() == null ? disk + " is already attached" : "attached " + result.device();
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {
                "Detach a device from a VM.",
                "The guest unmounts and releases the device first. Volumes and disks keep their data."
            },
            footer = {"stardust device rm web /data", "stardust device rm --delete web disk-1"})
    static final class Rm extends ResizeCommand {
        @Parameters(
                index = "1",
                paramLabel = "DEVICE",
                description = "Device to detach: disk-N, net-N, a volume's name or a mount point.")
        private String device;

        @Option(
                names = "--delete",
                description = "Also delete the disk and its data. Only the VM's last disk can be deleted.")
        private boolean delete;

        @Override
        protected Resized fetch(ApiClient client) {
            return change(client, Resizes.REMOVE_DEVICE, new Resizes.RemoveDevice(device, delete, timeoutS));
        }

        @Override
        String summary(Resized result) {
            return (delete ? "deleted " : "detached ") + device;
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List a VM's disks, network interfaces and mounts.",
            footer = "stardust device ls web")
    static final class Ls extends ResultCommand<Attachment[]> {
        @Parameters(paramLabel = "VM", description = "Name of the VM.")
        private String vm;

        @Override
        protected Attachment[] fetch(ApiClient client) {
            return client.ask(Resizes.ATTACHMENTS, null, vm);
        }

        @Override
        protected void show(PrintWriter out, Attachment[] devices) {
            TextTable table = new TextTable("DEVICE", "TYPE", "STATE", "SIZE", "SOURCE", "MOUNT");
            for (Attachment device : devices) {
                table.row(
                        device.name(),
                        device.type(),
                        (device.attached() ? "attached" : "detached") + (device.readOnly() ? ", read-only" : ""),
                        device.sizeBytes() == null ? null : Sizes.format(device.sizeBytes()),
                        device.source(),
                        device.path());
            }
            table.print(out);
        }
    }
}

package dev.stardust.chaos.bench.cli;

import dev.stardust.ops.client.IngressConfig;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.client.VmConfig;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;

/** Calls the Java client for the lines of {@link ChangeScript#VM} that name one of its methods. */
final class ClientCalls {
    static final String PREFIX = "StardustClient.";

    private final StardustClient client;
    private final String vm;
    private final Path file;
    private final VmConfig newVm;
    private String deploymentSnapshot;
    private String certificate;

    /** {@code vm} names both the VM and its deployment, which {@code file} describes. */
    ClientCalls(StardustClient client, String vm, Path file, VmConfig newVm) {
        this.client = client;
        this.vm = vm;
        this.file = file;
        this.newVm = newVm;
    }

    void call(String method) throws IOException {
        String snapshot = vm + "-java";
        switch (method) {
            case "deploy" -> client.deploy(file);
            case "deployYaml" -> client.deployYaml(Files.readString(file));
            case "run" -> client.run(newVm);
            case "exec" -> client.exec(vm, "true").requireSuccess();
            case "pause" -> client.pause(vm);
            case "unpause" -> client.unpause(vm);
            case "sleep" -> client.sleep(vm);
            case "wake" -> client.wake(vm);
            case "shutDown" -> client.shutDown(vm);
            case "start" -> client.start(vm);
            case "migrate" -> client.migrate(vm, client.vm(vm).host().equals("n1") ? "n2" : "n1");
            case "snapshot" -> client.snapshot(vm, snapshot);
            case "restore" -> client.restore(vm, snapshot);
            case "removeSnapshot" -> client.removeSnapshot(snapshot);
            case "clone" -> client.clone(vm, "double");
            case "remove" -> client.remove("double");
            case "snapshotDeployment" -> deploymentSnapshot = client.snapshotDeployment(vm);
            case "cloneDeployment" -> client.cloneDeployment(deploymentSnapshot, "preview", Duration.ofHours(1));
            case "removeDeploymentAndVolumes" -> client.removeDeploymentAndVolumes("preview");
            case "restoreDeployment" -> client.restoreDeployment(deploymentSnapshot);
            case "removeDeploymentSnapshot" -> client.removeDeploymentSnapshot(deploymentSnapshot);
            case "removeDeployment" -> client.removeDeployment(vm);
            case "enableIngress" -> client.enableIngress(IngressConfig.internal());
            case "addCertificate" ->
                certificate = client.addCertificate(
                        Files.readString(file.resolveSibling("site.crt")),
                        Files.readString(file.resolveSibling("site.key")));
            case "removeCertificate" -> client.removeCertificate(certificate);
            case "disableIngress" -> client.disableIngress();
            default -> throw new IllegalArgumentException("no call for " + PREFIX + method);
        }
    }
}

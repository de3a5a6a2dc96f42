package dev.stardust.ops.cli.demo;

import dev.stardust.ops.client.ExecResult;
import dev.stardust.ops.client.StardustClient;
import java.util.ArrayList;
import java.util.List;

/** The demo's step that clones the running deployment of {@code examples/linux.yaml}. */
record CloneStep(StardustClient client, Steps steps) {
    private static final String CLONE = "preview";

    Claim run() {
        client.exec("web", "sh", "-c", "echo before >/www/note; echo memory >/dev/shm/note")
                .requireSuccess();
        String snapshot = client.snapshotDeployment("linux");
        steps.print("saved all VMs as " + snapshot);
        client.cloneDeployment(snapshot, CLONE, null).forEach(vm -> steps.print(vm.name() + " runs on " + vm.host()));
        client.exec(CLONE + "-web", "sh", "-c", "cat /dev/shm/note >>/www/note").requireSuccess();
        List<String> wrong = new ArrayList<>();
        expect(CLONE + "-linux-1", "before\nmemory\n", wrong);
        expect("linux-1", "before\n", wrong);
        client.removeDeployment(CLONE);
        client.removeDeploymentSnapshot(snapshot);
        return Claim.of(
                "a clone of the deployment has its memory and data, and its changes stay in the clone",
                wrong,
                "http://web/note differs between linux-1 and " + CLONE + "-linux-1");
    }

    private void expect(String vm, String note, List<String> wrong) {
        ExecResult page = client.exec(vm, "wget", "-qO-", "http://web/note");
        if (!page.stdout().equals(note)) {
            wrong.add(vm + " fetched '" + page.stdout().strip() + "' "
                    + page.stderr().strip());
        }
    }
}

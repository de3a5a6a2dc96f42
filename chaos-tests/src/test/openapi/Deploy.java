import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.openapitools.client.ApiClient;
import org.openapitools.client.api.ApiApi;
import org.openapitools.client.api.DeploymentsApi;
import org.openapitools.client.api.VmsApi;
import org.openapitools.client.model.ApiJobState;
import org.openapitools.client.model.DeploymentSpec;
import org.openapitools.client.model.DeploymentsPlan;
import org.openapitools.client.model.RunSpec;
import org.openapitools.client.model.VmSpec;
import org.openapitools.client.model.VmsDetails;

/** Deploys a file and runs a VM. PortableApiTest compiles this program with a client that it generates. */
public final class Deploy {
    public static void main(String[] args) throws Exception {
        String token =
                Files.readString(Path.of(System.getenv("STARDUST_TOKEN_FILE"))).strip();
        ApiClient client = new ApiClient();
        client.updateBaseUri("http://" + System.getenv("STARDUST_NODE") + "/v1");
        client.setRequestInterceptor(request -> request.header("Authorization", "Bearer " + token));
        VmsApi vms = new VmsApi(client);

        DeploymentSpec file = new DeploymentSpec()
                .name("generated")
                .addVmsItem(new VmSpec().name("generated-1").memory("32MiB").cmdline("rate_mibs=0"));
        List<ApiJobState> jobs = List.of(
                new DeploymentsApi(client)
                        .deploymentsDeploy(file, false, null, null, null, null, null, null, null, null),
                vms.vmsRun(new RunSpec().name("generated-2").memory("32MiB").cmdline("rate_mibs=0")));
        for (ApiJobState job : jobs) {
            do {
                job = new ApiApi(client).apiJob(job.getJob(), 1000L);
            } while (job.getState() == ApiJobState.StateEnum.RUNNING);
            if (job.getState() == ApiJobState.StateEnum.FAILED) {
                throw new IllegalStateException(job.getMessage());
            }
            DeploymentsPlan plan = client.getObjectMapper().convertValue(job.getResult(), DeploymentsPlan.class);
            VmsDetails vm = vms.vmsGet(plan.getVms().get(0).getName());
            System.out.println(vm.getName() + " " + vm.getState() + " " + vm.getMemoryMib());
        }
    }
}

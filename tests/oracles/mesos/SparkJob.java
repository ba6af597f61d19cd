import java.util.List;
import org.apache.spark.api.java.JavaSparkContext;

public class SparkJob {
    public static void main(String[] arguments) {
        try (JavaSparkContext spark = new JavaSparkContext()) {
            System.out.println("distinct numbers: " + spark.parallelize(List.of(1, 2, 2, 3, 1), 4).distinct().count());
        }
    }
}

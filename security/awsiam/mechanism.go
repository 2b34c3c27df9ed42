package awsiam

// Mechanism is the name of the mechanism.
const Mechanism = "AWS_MSK_IAM"

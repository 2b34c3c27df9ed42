package follow

var GoneTopics = goneTopics
